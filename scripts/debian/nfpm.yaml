# The Debian and RPM packages: scripts/package runs nfpm in the folder that has these files.
name: grove
arch: ${ARCH}
platform: linux
version: ${VERSION}
version_schema: none
section: net
priority: optional
maintainer: The Grove authors
homepage: https://github.com/tokengrove/grove
license: Apache-2.0
description: |
  Clustered token store with Vault's token API
  Grove issues, looks up, renews and revokes tokens, which form trees. Its HTTP API is
  the token API of HashiCorp Vault. Several nodes replicate the tokens with Raft.
# Login methods and webhooks verify public servers, such as GitHub, with the system's authorities.
overrides:
  deb:
    depends: [passwd, ca-certificates]
    scripts: {postinstall: postinst, preremove: prerm, postremove: postrm}
  rpm:
    depends: [shadow-utils, ca-certificates]
    scripts: {preinstall: rpm/preinstall, postinstall: rpm/postinstall, preremove: rpm/preremove}
rpm:
  buildhost: localhost # instead of the machine's name
contents:
  - {src: grove, dst: /usr/bin/grove, file_info: {mode: 0755}}
  - {src: grove.service, dst: /usr/lib/systemd/system/grove.service}
  - {src: "man/*.1.gz", dst: /usr/share/man/man1/}
  - {src: completion/grove.bash, dst: /usr/share/bash-completion/completions/grove}
  - {src: completion/grove.zsh, dst: /usr/share/zsh/vendor-completions/_grove, packager: deb}
  - {src: completion/grove.zsh, dst: /usr/share/zsh/site-functions/_grove, packager: rpm}
  - {src: completion/grove.fish, dst: /usr/share/fish/vendor_completions.d/grove.fish}
  - {src: LICENSE, dst: /usr/share/doc/grove/copyright}
  - {src: README.md, dst: /usr/share/doc/grove/README.md}
  - {src: CHANGELOG.md, dst: /usr/share/doc/grove/CHANGELOG.md}
  - {src: CONTRIBUTING.md, dst: /usr/share/doc/grove/CONTRIBUTING.md}
  - {src: docs, dst: /usr/share/doc/grove/docs, type: tree}
  # The sample must not appear beside another configuration, so postinst copies it. dpkg keeps the conffile of
  # earlier releases. rpm would delete a file that has left the package, so its scripts take the sample back instead.
  - {src: etc/grove/grove.hcl, dst: /usr/share/grove/grove.hcl}
  - {src: seal.sh, dst: /usr/share/grove/seal.sh, file_info: {mode: 0644}}
  - {src: etc/grove/grove.hcl, dst: /etc/grove/grove.hcl, type: "config|noreplace", packager: rpm}
  - {src: etc/default/grove, dst: /etc/default/grove, type: "config|noreplace", file_info: {mode: 0600}}
  - {src: etc/logrotate.d/grove, dst: /etc/logrotate.d/grove, type: "config|noreplace"}
  # The Debian package makes the other folders in postinst, and sets the owners there.
  - {dst: /etc/grove, type: dir, packager: deb, file_info: {mode: 0755}}
  - {dst: /etc/grove, type: dir, packager: rpm, file_info: {mode: 0750, group: grove}}
  - {dst: /var/lib/grove, type: dir, packager: rpm, file_info: {mode: 0700, owner: grove, group: grove}}
  - {dst: /var/log/grove, type: dir, packager: rpm, file_info: {mode: 0750, owner: grove, group: grove}}
