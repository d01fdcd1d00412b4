# Process 1 of the new namespaces. It gives the shared root the files of this instance, and goes on there.
#
#   enter.sh ROOT STATE
set -euo pipefail
root=$1 state=$2

# /proc is still the host's, so this is the id by which others enter.
read -r pid _ </proc/self/stat
echo "$pid" >"$state/pid"
echo openstack >/proc/sys/kernel/hostname
ip link set lo up
# Below the range of the host, so that the ports of its servers are free here.
echo 10000 25000 >/proc/sys/net/ipv4/ip_local_port_range

mount --bind "$state" "$root/state"
cp -a "$root/etc" "$state/etc"
mount --bind "$state/etc" "$root/etc"
mount -t proc proc "$root/proc"
for folder in dev run tmp var/log; do mount -t tmpfs tmpfs "$root/$folder"; done
mkdir "$root/dev/shm"
for device in null zero random urandom; do
	: >"$root/dev/$device"
	mount --bind "/dev/$device" "$root/dev/$device"
done
ln -s /proc/self/fd "$root/dev/fd"
exec chroot "$root" /bin/bash /state/system/services.sh
