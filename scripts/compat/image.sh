# Assembles the image grove-compat. Source this file after scripts/release.sh; it works in $tmp.
# shellcheck shell=bash

# The programs of the image, and the packages that it needs. Debian's BusyBox lacks much of what health
# checks use on Alpine: "nc -z", pgrep, and a TLS of today, for which its wget calls openssl. Its shell
# would prefer its own commands to these, so bash is the shell.
compat_programs=(busybox tini bash openssl nc.openbsd pgrep nohup timeout getent printenv install comm split setpriv
	curl jq ssh-keygen)
compat_packages=(busybox-static tini bash openssl netcat-openbsd procps coreutils libc-bin util-linux tzdata
	ca-certificates curl jq openssh-client)

# need_compat_packages ends the script unless the packages are installed.
need_compat_packages() {
	local package
	for package in "${compat_packages[@]}"; do
		[[ $(dpkg-query -W -f '${Status}' "$package" 2>/dev/null) == *'ok installed' ]] && continue
		echo "The image grove-compat needs Debian and its packages: apt-get install ${compat_packages[*]}" >&2
		exit 1
	done
}

# compat_libraries prints the names of the shared libraries that the programs need.
compat_libraries() {
	(cd /bin && ldd "${compat_programs[@]}" 2>/dev/null || true) | awk '$2 == "=>" {print $1}' | sort -u
}

# download_packages ARCH FOLDER PACKAGE... unpacks packages in FOLDER, and prints their versions. It
# leaves the state of this machine's apt as it is.
download_packages() {
	local file apt=(apt-get -qq -o "Dir::State::Lists=$2/lists" -o "Dir::Cache=$2/cache" -o Dir::State::status=/dev/null
		-o "APT::Architecture=$1" -o "APT::Architectures=$1" -o "APT::Sandbox::User=$(id -un)")
	mkdir -p "$2"/{lists,cache/archives}/partial
	(cd "$2" && "${apt[@]}" update && "${apt[@]}" download "${@:3}") >&2
	for file in "$2"/*.deb; do
		dpkg-deb -x "$file" "$2"
		dpkg-deb -W --showformat '${Package} ${Version}\n' "$file"
	done
}

# install_first TARGET FILE... installs the first of the files that exists.
install_first() {
	local file
	for file in "${@:2}"; do
		[ ! -e "$file" ] || { install "$file" "$1" && return; }
	done
	echo "None of these files exists: ${*:2}" >&2
	return 1
}

# install_packages ARCH ROOT fills ROOT/usr with the programs, their libraries, data and licenses. The
# files are those of this machine, or are downloaded for another architecture.
install_packages() {
	local from= usr=$2/usr libraries packages name cpu
	mapfile -t libraries < <(compat_libraries)
	mapfile -t packages < <({
		printf '%s\n' "${compat_packages[@]}"
		dpkg-query -S "${libraries[@]/#/*-linux-gnu/}" | cut -d: -f1
	} | LC_ALL=C sort -u)
	mkdir -p "$usr"/{bin,lib/ssl,share/doc}
	{
		echo "This image holds files of these Debian packages. Their sources are at https://snapshot.debian.org/."
		if [ "$1" = "$(dpkg --print-architecture)" ]; then
			dpkg-query -W -f '${Package} ${Version}\n' "${packages[@]}"
		else
			from=$tmp/packages-$1
			download_packages "$1" "$from" "${packages[@]}"
		fi
	} >"$usr/share/doc/PACKAGES"

	cpu=${1/amd64/x86_64} && cpu=${cpu/arm64/aarch64}
	for name in "${compat_programs[@]}"; do
		install_first "$usr/bin" "$from"{/usr,}/bin/"$name"
	done
	for name in "${libraries[@]}" 'ld-linux*'; do
		# shellcheck disable=SC2086 # the name of the loader differs between architectures
		install_first "$usr/lib" "$from"{/usr,}/lib/"$cpu"-linux-gnu/$name
	done
	tar -C "$from/usr/share" --exclude={right,posix,localtime} --hard-dereference -c zoneinfo | tar -x -C "$usr/share"
	cp -r /usr/share/common-licenses "$usr/share"
	for name in "${packages[@]}"; do
		install -D -m 0644 "/usr/share/doc/$name/copyright" "$usr/share/doc/$name/copyright"
	done
}

# compat_image BINARY ARCH NAME:TAG prints the image in the format of docker save.
compat_image() {
	local root=$tmp/compat-root-$2 image=$tmp/compat-image-$2 name
	local bin=$root/usr/bin owned=({vault,openbao}{,/{audit,config,data,file,logs}} home/{vault,openbao})
	mkdir -p "$image" "$root"/{etc,root,run,tmp,var/log} "${owned[@]/#/$root/}"
	install_packages "$2" "$root"
	install "$1" "$bin/grove"
	ln "$bin/grove" "$bin/vault" # with a symbolic link, pgrep would not know the server by this name
	ln "$bin/grove" "$bin/bao"
	install scripts/compat/{apk,sh,wget,su-exec,dumb-init} "$bin"
	install -D scripts/compat/docker-entrypoint.sh "$root/usr/local/bin/docker-entrypoint.sh"
	install -D -m 0644 LICENSE "$root/usr/share/doc/grove/copyright"
	install -D -m 0644 "$(authorities)" "$root/etc/ssl/certs/ca-certificates.crt"
	install -m 0644 scripts/compat/openssl.cnf "$root/etc/ssl"

	ln -s /etc/ssl/{openssl.cnf,certs} "$root/usr/lib/ssl"
	ln -s /etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"
	for name in bin:usr/bin sbin:usr/bin lib:usr/lib lib64:usr/lib usr/sbin:bin \
		usr/bin/{nc:nc.openbsd,pkill:pgrep}; do
		ln -s "${name#*:}" "$root/${name%:*}"
	done
	for name in $(/bin/busybox --list); do
		[ -e "$bin/$name" ] || ln -s busybox "$bin/$name"
	done

	# vault and openbao are two names of one user, with the numbers that it has in their images.
	printf '%s:x:%s::/%s:/bin/sh\n' root 0:0 root vault 100:1000 home/vault openbao 100:1000 home/vault \
		nobody 65534:65534 '' >"$root/etc/passwd"
	printf '%s\n' root:x:0: {vault,openbao}:x:1000: nobody:x:65534: >"$root/etc/group"
	echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
	# docker exec runs as root, and finds the token of a development server through this link.
	ln -s ../home/vault/.vault-token "$root/root/.vault-token"

	stable_tar -C "$root" -cf "$image/layer.tar" --exclude='home/*' bin etc home lib lib64 root run sbin usr var
	stable_tar -C "$root" -rf "$image/layer.tar" --mode=1777 tmp
	# The group 0 may write too: OpenShift picks another user, and a root without capabilities needs it.
	stable_tar -C "$root" -rf "$image/layer.tar" --owner=100 --mode=0775 --no-recursion "${owned[@]}"
	image_archive "$image" "$2" "$3" '{"Entrypoint":["docker-entrypoint.sh"],"Cmd":["server","-dev"],
"Env":["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin","GROVE_IGNORE_UNKNOWN_OPTIONS=true",
"GROVE_OPTIONAL_PROXIES=true",
"GROVE_AUDIT_DIRECTORIES=/vault/logs:/vault/audit:/openbao/logs:/openbao/audit:/var/log"],
"ExposedPorts":{"8200/tcp":{}},"Volumes":{"/vault/file":{},"/vault/logs":{},"/openbao/file":{},"/openbao/logs":{}},
"Labels":{"org.opencontainers.image.title":"Grove","org.opencontainers.image.version":"'"$tag"'",
"org.opencontainers.image.description":"Grove, for set-ups that were written for the image of Vault or OpenBao"}}'
}
