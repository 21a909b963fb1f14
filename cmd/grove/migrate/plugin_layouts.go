package migrate

// pluginLayout lists the paths of a plugin. A plugin may issue a credential for a read, or change an account for a
// write, so a run touches no other path.
type pluginLayout struct {
	settings []string          // single objects whose read has all fields of their write
	folders  []string          // of such objects
	secrets  map[string]string // single objects, with the field that the plugin does not reveal
	manual   map[string]string // folders that are only listed, with the advice for them
	// encoded are the fields that a read shows as objects, and a write takes as JSON in a text.
	encoded []string
	// guessed marks the layout of a plugin that this package does not know.
	guessed bool
}

const (
	staticAdvice = "Creating a static role changes the account's password, and both servers would then rotate it. " +
		"At the change-over, delete each at the old server and create it in Grove."
	seedAdvice = "The old server does not reveal the seeds of TOTP keys. Import them from their source, or enroll again."
)

var ldapSecretsLayout = pluginLayout{
	folders: []string{"role/"}, secrets: map[string]string{"config": "bindpass"},
	manual: map[string]string{"static-role/": staticAdvice, "library/": staticAdvice},
}

// The layouts of well-known plugins, by the types of their mounts.
var (
	loginPluginLayouts = map[string]pluginLayout{
		"kerberos": {folders: []string{"groups/"}, secrets: map[string]string{"config": "keytab", "config/ldap": "bindpass"}},
		"radius":   {folders: []string{"users/"}, secrets: map[string]string{"config": "secret"}},
		"aws": {
			folders: []string{"config/sts/", "role/"}, settings: []string{"config/identity"},
			secrets: map[string]string{"config/client": "secret_key"},
			manual:  map[string]string{"config/certificates/": "The certificates for EC2 logins are not copied. Write them in Grove."},
		},
	}
	secretsPluginLayouts = map[string]pluginLayout{
		"aws": {
			folders: []string{"roles/"}, settings: []string{"config/lease"}, secrets: map[string]string{"config/root": "secret_key"},
			manual: map[string]string{"static-roles/": staticAdvice},
		},
		"consul":     {folders: []string{"roles/"}, secrets: map[string]string{"config/access": "token"}},
		"kubernetes": {folders: []string{"roles/"}, secrets: map[string]string{"config": "service_account_jwt"}},
		"ldap":       ldapSecretsLayout,
		"openldap":   ldapSecretsLayout,
		"nomad": {
			folders: []string{"role/"}, settings: []string{"config/lease"}, secrets: map[string]string{"config/access": "token"},
		},
		"rabbitmq": {
			folders: []string{"roles/"}, settings: []string{"config/lease"}, encoded: []string{"vhosts", "vhost_topics"},
			secrets: map[string]string{"config/connection": "password"},
		},
		"totp": {manual: map[string]string{"keys/": seedAdvice}},
	}
	// conventionalLayout has the paths that nearly all plugins use in the same way.
	conventionalLayout = pluginLayout{settings: []string{"config"}, folders: []string{"role/", "roles/"}, guessed: true}
)
