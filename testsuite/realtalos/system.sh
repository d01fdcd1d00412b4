# shellcheck shell=bash
# Functions that assemble what a Talos node boots from: Debian's kernel and programs, Talos' own init, machined,
# containerd and their settings. The scripts named assemble, here and in testsuite/realcluster, source this file
# after they have set out, a folder.
#
# Nothing is installed: packages are unpacked below out, and also qemu runs from there.

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
debian=$out/debian
lib=$debian/usr/lib/x86_64-linux-gnu
loader=$lib/ld-linux-x86-64.so.2
run=$out/run
root=$out/root   # the root file system
first=$out/first # the initramfs

for needed in apt-get dpkg-deb; do
	command -v "$needed" >/dev/null && continue
	echo "realtalos: $needed is missing: the node's kernel and tools are Debian packages, so this suite needs Debian or one of its kin on amd64" >&2
	exit 1
done

# Talos 1.13 wants Linux 6.15 or later and containerd 2, which trixie itself is too old for.
suite=trixie next=forky
packages=(
	linux-image-cloud-amd64/$suite-backports containerd/$next
	udev kmod runc xfsprogs e2fsprogs dosfstools lvm2 containernetworking-plugins busybox-static tzdata # in the node
	qemu-system-x86 squashfs-tools cpio fdisk xz-utils # around it
	systemd-sysv- initramfs-tools-
)

# What Talos' kernel has built in, Debian's has as modules: they are loaded first.
modules=(
	loop squashfs overlay configfs virtio_blk virtio_net virtio_rng xfs ext4 vfat nls_cp437 nls_ascii nls_utf8
	nf_tables nft_ct nft_compat nf_conntrack xt_conntrack br_netfilter dm_mod fuse binfmt_misc
)

download() {
	local debs=$out/debs mirror
	# The same mirror as this machine's own packages come from. A new machine has no lists yet.
	mirror=$(apt-get --print-uris update | sed -n "s|^'\(.*/debian/\)dists/.*|\1|p" | awk 'NR == 1')
	[[ -n $mirror ]] || { echo "realtalos: no Debian mirror in this machine's apt sources" >&2; exit 1; }
	rm -rf "$debs" && mkdir -p "$debs"/{state/lists/partial,archives/partial,none}
	: >"$debs/status"
	printf "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror %s main\n" $suite $suite-backports $next >"$debs/sources.list"
	local apt=(
		apt-get --quiet=2 --option=Acquire::Retries=3 --option=Debug::NoLocking=1 --option=APT::Sandbox::User=
		--option=Dir::State="$debs/state" --option=Dir::State::status="$debs/status" --option=Dir::Cache="$debs"
		--option=Dir::Cache::archives="$debs/archives" --option=Dir::Etc::sourcelist="$debs/sources.list"
		--option=APT::Default-Release=$suite --option=Dir::Etc::sourceparts="$debs/none" --option=Dir::Etc::preferencesparts="$debs/none" --option=Dir::Etc::preferences=/dev/null
	)
	# A mirror may be changing just then.
	local pause
	for pause in 5 30 0; do
		"${apt[@]}" --error-on=any update && "${apt[@]}" --yes --no-install-recommends --download-only install "${packages[@]}" >/dev/null && break
		((pause > 0)) || exit 1
		sleep "$pause"
	done
	rm -rf "$out/debian" && mkdir "$out/debian"
	local deb
	for deb in "$debs"/archives/*.deb; do dpkg-deb --extract "$deb" "$out/debian"; done
	rm -rf "$debs"
	echo "${packages[*]}" >"$out/debian.made-by"
}

# unpack fetches the packages unless they are there, and writes the script run.
unpack() {
	echo "${packages[*]}" | cmp --quiet - "$out/debian.made-by" || download
	cat >"$out/run" <<S
#!/bin/sh
# run PROGRAM [ARGUMENTS]: starts a program out of the unpacked packages.
program=\$1; shift
for dir in usr/bin usr/sbin; do
	[ -e "$debian/\$dir/\$program" ] || continue
	export QEMU_MODULE_DIR="$lib/qemu" GCONV_PATH="$lib/gconv"
	exec "$loader" --argv0 "\$program" --library-path "$lib:$lib/systemd" "$debian/\$dir/\$program" "\$@"
done
echo "run: no \$program in the packages" >&2
exit 127
S
	chmod +x "$out/run"
	kernel=$(basename "$debian"/usr/lib/modules/*)
	image=$(find "$debian" -name 'vmlinuz*' -size +1M -print -quit)
}

# program copies programs of the packages, and the libraries that they need.
library() {
	local path
	while read -r path; do
		path=$(realpath --no-symlinks "$path")
		install -D "$path" "$root/usr/lib/${path#"$debian/usr/lib/"}"
	done < <("$loader" --library-path "$lib:$lib/systemd" --list "$1" 2>/dev/null | grep --only-matching "$debian/[^ ]*")
}
program() {
	local name found
	for name in "$@"; do
		found=$(find "$debian/usr/bin" "$debian/usr/sbin" -name "$name" -print -quit)
		install "$(realpath "$found")" "$root/usr/bin/$name"
		library "$found"
	done
}

# debian_root begins the root file system, with what Debian has for it.
debian_root() {
	rm -rf "$root"
	mkdir -p "$root"/usr/{bin,lib,lib64,share,libexec,etc,local/{bin,share}} "$root"/{dev,proc,sys,run,tmp,var,system,etc,opt,mnt,boot/EFI,root,home,.extra}
	ln -s bin "$root/usr/sbin"
	for dir in bin lib lib64; do ln -s "usr/$dir" "$root/$dir"; done
	ln -s usr/bin "$root/sbin"

	program containerd containerd-shim-runc-v2 udevadm modprobe runc lvm mkfs.xfs xfs_growfs xfs_repair xfs_db mkfs.ext4 e2fsck resize2fs mkfs.vfat
	install -D "$lib/ld-linux-x86-64.so.2" "$root/usr/lib64/ld-linux-x86-64.so.2"
	for found in libkmod.so.2 libacl.so.1; do # opened at run time
		install -D "$lib/$found" "$root/usr/lib/x86_64-linux-gnu/$found"
		library "$lib/$found"
	done
	ln -s udevadm "$root/usr/bin/systemd-udevd"
	cp -a "$debian/usr/lib/udev" "$root/usr/lib/"
	# Names of network cards are all that is asked of the hardware database.
	find "$root/usr/lib/udev/hwdb.d" -name '*.hwdb' ! -name '20-net*' -delete
	# Talos waits at each boot until every rule was tried on every device: those for disks and
	# network cards stay. What drivers the machine needs is loaded before.
	find "$root/usr/lib/udev/rules.d" -name '*.rules' ! -name '50-udev-default.rules' ! -name '60-block.rules' ! -name '*-dm*.rules' \
		! -name '60-persistent-storage.rules' ! -name '64-*.rules' ! -name '80-net-setup-link.rules' -delete
	mkdir -p "$root/usr/share/xfsprogs/mkfs"
	# Talos names the features of the kernel that it ships; Debian's xfsprogs knows the one before.
	cp "$debian/usr/share/xfsprogs/mkfs/lts_6.12.conf" "$root/usr/share/xfsprogs/mkfs/lts_6.18.conf"
	mkdir -p "$root/usr/lib/modules" "$root/opt/cni/bin" "$root"/opt/containerd/{bin,lib}
	cp -a "$debian/usr/lib/modules/$kernel" "$root/usr/lib/modules/"
	rm -rf "$root/usr/lib/modules/$kernel"/{vmlinuz*,kernel/{sound,drivers/{gpu,media,infiniband,staging}}}
	"$run" depmod --basedir "$root" "$kernel"
	for plugin in bridge firewall host-local loopback portmap; do cp "$debian/usr/lib/cni/$plugin" "$root/opt/cni/bin/"; done
}

# talos_module PATH FIELD prints what Go knows of a module in tools/$module, by default tools/talos.
talos_module() { GOWORK=off GOFLAGS=-mod=readonly go list -C "$here/../../tools/${module:-talos}" -m -f "{{.$2}}" "$1"; }

# talos_constant NAME prints a text of that Talos' package constants.
talos_constant() { sed -n "s/^\t$1 = \"\(.*\)\"\$/\1/p" "$(talos_module github.com/siderolabs/talos/pkg/machinery Dir)/constants/constants.go"; }

# talos_root MACHINED adds Talos' own programs and settings, where its image has them.
talos_root() {
	source=$(talos_module github.com/siderolabs/talos Dir)
	machinery=$(talos_module github.com/siderolabs/talos/pkg/machinery Dir)
	install "$1" "$root/usr/bin/init"
	for name in poweroff shutdown reboot dashboard sandboxd; do ln "$root/usr/bin/init" "$root/usr/bin/$name"; done
	mkdir -p "$root"/etc/{cri/conf.d/hosts,containerd,lvm,kubernetes/manifests,cni/net.d,ssl/certs,selinux/targeted/contexts/files} \
		"$root"/usr/{share/spdx,lib/firmware,lib/systemd/network,libexec/kubernetes,local/lib/kubelet/credentialproviders,share/zoneinfo/Etc}
	settings() { install -m 644 "$source/hack/$1" "$root/$2"; }
	settings nfsmount.conf etc/nfsmount.conf
	settings containerd.toml etc/containerd/config.toml
	settings cri-containerd.toml etc/cri/containerd.toml
	settings cri-plugin.part etc/cri/conf.d/00-base.part
	settings lvm.conf etc/lvm/lvm.conf
	settings udevd/99-default.link usr/lib/systemd/network/99-default.link
	settings udevd/40-vm-hotadd.rules usr/lib/udev/rules.d/40-vm-hotadd.rules
	install -m 644 "$machinery/version/os-release" "$root/etc/os-release"
	install -m 644 "$(realpath "$debian/usr/share/zoneinfo/Etc/UTC")" "$root/usr/share/zoneinfo/Etc/UTC"
	ln -s /usr/share/zoneinfo/Etc/UTC "$root/etc/localtime"
	touch "$root"/etc/{extensions.yaml,selinux/targeted/contexts/files/file_contexts}
	if [[ $(talos_module github.com/siderolabs/talos Version) == v1.13.* ]]; then
		# The hardware database is compiled at each boot, to where Talos' own udev writes it.
		ln -s ../lib/udev "$root/usr/etc/udev"
		# It mounts over the files that later ones create.
		mkdir "$root"/etc/{iscsi,nvme}
		touch "$root"/etc/{resolv.conf,hosts,machine-id,cri/conf.d/{cri.toml,01-registries.part,20-customization.part,base-spec.json}} \
			"$root"/etc/{ssl/certs/ca-certificates.crt,iscsi/initiatorname.iscsi,nvme/{hostid,hostnqn}}
	else
		# The hardware database must exist, and Debian's udev cannot replace it. modules.builtin is read below the name of Talos' own kernel.
		"$run" udevadm hwdb --update --usr --root="$root" 2>/dev/null
		ln -s "$kernel" "$root/usr/lib/modules/$(talos_constant DefaultKernelVersion)"
	fi
	ln -s ca-certificates.crt "$root/etc/ssl/certs/ca-certificates"
	for name in etc/pki usr/share/ca-certificates usr/local/share/ca-certificates etc/ca-certificates; do ln -s /etc/ssl "$root/$name"; done
	printf '%s\n' 'root:x:0:0:root:/root:/bin/false' 'nobody:x:65534:65534:nobody:/:/bin/false' >"$root/etc/passwd"
	printf '%s\n' root:x:0: tty:x:5: disk:x:6: lp:x:7: kmem:x:15: dialout:x:20: cdrom:x:24: tape:x:26: audio:x:29: video:x:44: input:x:104: sgx:x:105: kvm:x:106: render:x:107: nogroup:x:65534: >"$root/etc/group"
}

# begin_initramfs INIT fills the folder first: a script loads the modules, and starts Talos' init.
begin_initramfs() {
	rm -rf "$first"
	mkdir -p "$first"/{modules,dev,proc,sys,root}
	for name in "${modules[@]}"; do
		"$run" modprobe --dirname "$root" --set-version "$kernel" --show-depends "$name"
	done | awk '$1 == "insmod" && !seen[$2]++ {print $2}' | while read -r path; do
		name=$(basename "$path"); name=${name%%.ko*}.ko
		if [[ $path == *.xz ]]; then "$run" xz --decompress --stdout "$path" >"$first/modules/$name"; else cp "$path" "$first/modules/$name"; fi
		echo "$name" >>"$first/modules/order"
	done
	cat >"$first/init" <<'S'
#!/busybox sh
while read -r name; do /busybox insmod "/modules/$name"; done </modules/order
/busybox rm -rf /modules /busybox /init
exec /talos-init
S
	chmod +x "$first/init"
	install "$(find "$debian/usr/bin" "$debian/usr/sbin" -name busybox -print -quit)" "$first/busybox"
	install "$1" "$first/talos-init"
}

# pack_initramfs FILE OPTIONS... packs the root file system with options of mksquashfs, and the initramfs around it.
pack_initramfs() {
	"$run" mksquashfs "$root" "$first/rootfs.sqsh" -all-root "${@:2}" -no-progress -quiet >/dev/null
	(cd "$first" && find . | LC_ALL=C sort | "$run" cpio --quiet --format newc --owner 0:0 --create) >"$1.new"
	rm -rf "$root" "$first"
	mv "$1.new" "$1"
}
