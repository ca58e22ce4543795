#!/usr/bin/env bash
# package.sh DIR deb|rpm: installs version 1.0.0~rc1 from DIR in a copy of this system, upgrades it to 1.0.0 and removes
# it. Run the script in a mount namespace of its own.
set -euo pipefail
dir=$1
export FORMAT=$2
# shellcheck disable=SC2016 # ${Version} is a field of dpkg-query
case $FORMAT in
deb) export INSTALL='dpkg -i --refuse-downgrade' REMOVE='dpkg -r' QUERY='dpkg-query -W -f ${Version}' ;;
rpm) export INSTALL='rpm -U --nodeps' REMOVE='rpm -e' QUERY='rpm -q --qf %{VERSION}' ;; # rpm does not know Debian's packages
esac
mount -t tmpfs none /mnt
mkdir /mnt/{new,work,root}
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/new,workdir=/mnt/work /mnt/root
mount -t proc proc /mnt/root/proc
mkdir -p /mnt/root/packages
mount --bind "$dir" /mnt/root/packages
# shellcheck disable=SC2016 # the shell inside the copy expands this script
exec chroot /mnt/root bash -euxo pipefail -c '
	export DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin:/sbin:/bin
	getent passwd tandem && exit 1 # it would prove nothing
	rm -f /usr/local/bin/tandem
	rm -f /var/lib/man-db/auto-update # otherwise each dpkg command spends a long time indexing manual pages

	$INSTALL /packages/tandem_v1.0.0-rc1_*.$FORMAT
	[[ $(command -v tandem) == /usr/bin/tandem ]]
	tandem help network | grep -q "^# "
	[[ $(stat -c "%U %a" /var/lib/tandem) == "tandem 700" ]]
	grep -q "^ExecStart=/usr/bin/tandem serve --config /etc/tandem/tandem.toml" /usr/lib/systemd/system/tandem.service
	bash -n /usr/share/bash-completion/completions/tandem
	zcat /usr/share/man/man7/tandem-network.7.gz | grep -q "^.SH DESCRIPTION"
	grep -q CycloneDX /usr/share/doc/tandem/sbom.cdx.json
	grep -q hashicorp/raft /usr/share/doc/tandem/THIRD_PARTY_LICENSES
	[[ -s /usr/share/tandem/firewall/tandem.nft ]]

	# The service user can run a node from where the package expects it.
	(umask 077 && tandem init --quiet --dir /tmp/cluster --data-dir /var/lib/tandem --nodes n1=127.0.0.1 >/dev/null)
	cp -a /tmp/cluster/n1/. /var/lib/tandem && install -m 0644 /tmp/cluster/n1/tandem.toml /etc/tandem/
	chown -R tandem: /var/lib/tandem
	su tandem -s /bin/bash -c "tandem config check /etc/tandem/tandem.toml"

	$INSTALL /packages/tandem_v1.0.0_*.$FORMAT
	[[ $($QUERY tandem) == 1.0.0 ]]
	[[ -s /var/lib/tandem/cluster.json && -s /etc/tandem/tandem.toml ]]

	$REMOVE tandem
	[[ ! -e /usr/bin/tandem && -s /etc/tandem/tandem.toml ]]
	if [[ $FORMAT == deb ]]; then
		dpkg -P tandem
		[[ ! -e /etc/tandem ]]
	fi
	[[ -s /var/lib/tandem/cluster.json ]] # money is never deleted by a package
'
