#!/usr/bin/env bash
# debian.sh DIR: installs, upgrades, removes and purges the packages 1.0.0.deb and
# 1.1.0.deb of DIR in a copy of this system. Runs in a mount namespace of its own.
set -euo pipefail
dir=$1
mount -t tmpfs none /mnt
mkdir /mnt/{new,work,root}
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/new,workdir=/mnt/work /mnt/root
mount -t proc proc /mnt/root/proc
mkdir -p /mnt/root/packages
mount --bind "$dir" /mnt/root/packages
exec chroot /mnt/root bash -euxo pipefail -c '
	export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
	getent passwd tandem && exit 1 # it would prove nothing
	rm -f /usr/local/bin/tandem
	rm -f /var/lib/man-db/auto-update # otherwise each dpkg command spends a long time indexing manual pages

	dpkg -i /packages/1.0.0.deb
	[[ $(command -v tandem) == /usr/bin/tandem ]]
	tandem help network | grep -q "^# "
	[[ $(stat -c "%U %a" /var/lib/tandem) == "tandem 700" ]]
	grep -q "^ExecStart=/usr/bin/tandem serve --config /etc/tandem/tandem.toml" /lib/systemd/system/tandem.service
	bash -n /usr/share/bash-completion/completions/tandem
	zcat /usr/share/man/man7/tandem-network.7.gz | grep -q "^.SH DESCRIPTION"
	grep -q CycloneDX /usr/share/doc/tandem/sbom.cdx.json

	# The service user can run a node from where the package expects it.
	(umask 077 && tandem init --quiet --dir /tmp/cluster --data-dir /var/lib/tandem --nodes n1=127.0.0.1 >/dev/null)
	cp -a /tmp/cluster/n1/. /var/lib/tandem && install -m 0644 /tmp/cluster/n1/tandem.toml /etc/tandem/
	chown -R tandem: /var/lib/tandem
	su tandem -s /bin/bash -c "tandem config check /etc/tandem/tandem.toml"

	dpkg -i /packages/1.1.0.deb
	[[ $(dpkg-query -W -f "\${Version}" tandem) == 1.1.0 ]]
	[[ -s /var/lib/tandem/cluster.json && -s /etc/tandem/tandem.toml ]]

	dpkg -r tandem
	[[ ! -e /usr/bin/tandem && -s /etc/tandem/tandem.toml ]]
	dpkg -P tandem
	[[ ! -e /etc/tandem && -s /var/lib/tandem/cluster.json ]] # money is never deleted by a package
'
