#!/usr/bin/env bash
# Puts the ASN.1 modules of H.225.0, H.235 and H.245 into the current directory. The ITU's licence does not allow us to
# distribute them, so they are taken from Debian's source package wireshark. The script uses the Debian mirrors of this
# machine, needs no root, and leaves the machine's package lists unchanged.
set -euo pipefail
mkdir -p apt/lists/partial apt/none
# shellcheck source=/dev/null # the file belongs to the machine that runs the script
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
# shellcheck disable=SC2016 # $(REPO_URI) and $(RELEASE) are fields of apt-get
apt-get indextargets --no-release-info --format 'deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $(REPO_URI) $(RELEASE) main' \
	'Created-By: Packages' 'Component: main' "Release: $release" | sort -u >apt/sources.list
apt=(apt-get -qq -o "Dir::Etc::SourceList=$PWD/apt/sources.list" -o "Dir::Etc::SourceParts=$PWD/apt/none"
	-o "Dir::State::Lists=$PWD/apt/lists" -o "Dir::Cache=$PWD/apt" -o Acquire::Retries=3)
"${apt[@]}" update || echo "some package sources are not available"
(cd apt && "${apt[@]}" source --download-only wireshark)
tar -xf apt/wireshark_*.orig.tar.* --wildcards --occurrence=1 --transform 's|.*/||' \
	'*/h225/H323-MESSAGES.asn' '*/h235/H235-SECURITY-MESSAGES.asn' '*/h245/MULTIMEDIA-SYSTEM-CONTROL.asn'
rm -r apt
