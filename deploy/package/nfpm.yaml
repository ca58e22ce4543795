# The deb and rpm packages. package.mk sets the variables and prepares the files.
name: tandem
version: ${PACKAGE_VERSION}
version_schema: none
arch: ${ARCH}
section: comm
priority: optional
maintainer: The Tandem authors <tandem@localhost>
license: Apache-2.0
description: |-
  clustered softswitch
  Every node handles SIP signalling and RTP media. Accounts, balances, rates,
  routing and the blacklist are replicated, so that calls survive a node failure.
umask: 0o022

contents:
  - {src: "${TREE}/bin/tandem", dst: /usr/bin/tandem, expand: true}
  - {src: "${TREE}/share/**/*", dst: /usr/share, expand: true}
  - {src: deploy/systemd/tandem.service, dst: /usr/lib/systemd/system/tandem.service, file_info: {mode: 0644}}
  - {dst: /etc/tandem, type: dir}

scripts:
  postinstall: deploy/package/postinstall
  preremove: deploy/package/preremove
  postremove: deploy/package/postremove

recommends: [ca-certificates]
overrides:
  deb:
    depends: [passwd]
    suggests: [bird2]
  rpm:
    depends: [/usr/sbin/useradd]
    suggests: [bird]
rpm:
  buildhost: localhost # the default is the name of the machine, which would make builds differ
