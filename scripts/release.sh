# What the scripts that build files of a release share. Source this file from the top of the
# repository.
# shellcheck shell=bash
# shellcheck source=scripts/build.sh
. scripts/build.sh
umask 022

# Every file of a release has the time of its commit.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export SOURCE_DATE_EPOCH

# A tagged commit is a release. All others sort before the release, by their time: "~" is before "".
version=$(scripts/version)
if [ -z "$(git tag --points-at HEAD --list "v$version")" ]; then
	version=$version~$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).$(git rev-parse --short=12 HEAD)
fi
[ -z "$(git status --porcelain)" ] || version=$version.changed
tag=${version/\~/-} # neither images nor charts allow "~"

# The folders of the image for audit files, backups and the archive. The node's user owns them.
volume_folders=(var/log/grove var/backups/grove mnt/archive/grove)

# stable_tar ARGUMENT... is tar without what differs between machines: owners, times, order, umask.
stable_tar() {
	tar --format=gnu --sort=name --owner=0 --group=0 --numeric-owner --mode=u+rw,go=rX --mtime="@$SOURCE_DATE_EPOCH" "$@"
}

sha256() { sha256sum "$1" | cut -d' ' -f1; }

# image_archive FOLDER ARCH NAME:TAG SETTINGS prints an image in the format of docker save. Its only
# layer is FOLDER/layer.tar, and SETTINGS is the JSON with its user, command and volumes.
image_archive() {
	local config
	cat >"$1/config" <<-EOF
		{"architecture":"$2","os":"linux","created":"$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)",
		"config":$4,
		"rootfs":{"type":"layers","diff_ids":["sha256:$(sha256 "$1/layer.tar")"]}}
	EOF
	config=$(sha256 "$1/config").json
	mv "$1/config" "$1/$config"
	echo "[{\"Config\":\"$config\",\"RepoTags\":[\"$3\"],\"Layers\":[\"layer.tar\"]}]" >"$1/manifest.json"
	stable_tar -C "$1" -c manifest.json "$config" layer.tar
}

# tool PACKAGE ARGUMENT... runs one of the tools that scripts/debian/go.mod lists. It builds the tool in
# the folder $tmp.
tools=$PWD/scripts/debian
tool() {
	local binary=$tmp/tool-${1##*/}
	[ -x "$binary" ] || env -u GOOS -u GOARCH go build -C "$tools" -buildvcs=false -o "$binary" "$1"
	shift
	"$binary" "$@"
}

# authorities prints the name of the PEM file with the certificate authorities for an image.
authorities() {
	local file found=${SSL_CERT_FILE:-}
	for file in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem; do
		if [ -z "$found" ] && [ -s "$file" ]; then found=$file; fi
	done
	if ! grep -qs 'BEGIN CERTIFICATE' "$found"; then
		echo "No certificate authorities were found: install ca-certificates, or set SSL_CERT_FILE to a PEM file." >&2
		return 1
	fi
	echo "$found"
}
