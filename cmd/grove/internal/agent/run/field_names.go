package run

import (
	"errors"
	"slices"
	"strings"
)

// Many variables choose the code that a program runs, or the servers that it trusts, and no list has them
// all. So the writer of a secret may choose a name only if something shows that it is data: the caller's
// prefix, or its words in any letter case. The lists of reserved names then remove the known exceptions.

// credentialWords end the names of credentials. They pass even in the name space of a tool.
var credentialWords = strings.Fields("APIKEY ID KEY PASS PASSPHRASE PASSWD PASSWORD SECRET TOKEN USER USERNAME")

// dataWords end the names of other values that programs do not load or execute.
var dataWords = strings.Fields(`ACCOUNT BUCKET DATABASE DB DBNAME DSN EMAIL LEVEL LOGIN NAME PIN PORT PROJECT REGION
	SALT SCHEMA SID TENANT TIMEOUT`)

// addressWords end the names of addresses. Many tools download code from an address, so these words pass
// only alone, or in a name that starts with one of serviceWords.
var addressWords = strings.Fields("HOST URI URL")

// serviceWords are the first words of the addresses from which programs get only data.
var serviceWords = strings.Fields(`AMQP API CONNECTION DATABASE DB JDBC MAIL MARIADB MONGO MONGODB MYSQL POSTGRES
	POSTGRESQL RABBITMQ REDIS SMTP`)

// postgresNames are the data among the variables of libpq, whose names have only one word.
var postgresNames = strings.Fields("PGDATABASE PGHOST PGPASSWORD PGPORT PGUSER")

// closedSpaces are the first words of variables that no field sets.
var closedSpaces = strings.Fields("BAO BASH DYLD GCONV GLIBC GROVE LD MALLOC R SUDO VAULT")

// toolSpaces are the first words of the settings of runtimes and tools, where a field sets only a credential.
var toolSpaces = strings.Fields(`ANSIBLE AWS BUN BUNDLE CARGO CC CGO CI CLOUDSDK COMPOSER CONDA CORECLR CURL DENO DOCKER
	DOTNET GEM GH GIT GITHUB GITLAB GRADLE GTK HELM JAVA JDK KRB5 LUA MAVEN NODE NPM OPENSSL PERL PHP PIP PNPM
	POETRY PYTHON QT REQUESTS RUBY RUST RUSTUP SPRING SSH SSL TF UV XDG YARN`)

// checkFieldName returns an error unless the writer of a secret may choose the variable. prefix is the
// caller's part of the name.
func checkFieldName(name, prefix string) error {
	upper := strings.ToUpper(name)
	words := strings.Split(strings.TrimLeft(upper, "_"), "_")
	first, last := words[0], words[len(words)-1]
	switch {
	case slices.Contains(closedSpaces, first), name == "USER",
		slices.Contains(words, "PROXY"), len(words) > 1 && words[0] == "NPM" && words[1] == "CONFIG":
		return errReserved
	case strings.HasPrefix(prefix, "TF_VAR_"), upper == "AWS_REGION", upper == "AWS_DEFAULT_REGION":
		return nil
	case slices.Contains(toolSpaces, first) && !slices.Contains(credentialWords, last):
		return errReserved
	case strings.HasSuffix(prefix, "_") && strings.Trim(prefix, "_") != "",
		slices.Contains(credentialWords, last), slices.Contains(dataWords, last), slices.Contains(postgresNames, upper),
		slices.Contains(addressWords, last) && (len(words) == 1 || slices.Contains(serviceWords, first)):
		return nil
	}
	return errors.New("which is not known to be mere data")
}

var errReserved = errors.New("which controls programs or their connections")
