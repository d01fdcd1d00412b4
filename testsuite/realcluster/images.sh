# shellcheck shell=bash
# Functions of assemble that write container images to $out/images, in the form that the registry of
# testsuite/devcloud/vm serves. Layers are not compressed, since the emulated processor is slow.

# blob TYPE FILE moves a file into the registry, and prints its descriptor.
blob() {
	local digest
	digest=sha256:$(sha256sum <"$2" | cut -d ' ' -f 1)
	printf '{"mediaType":"application/vnd.oci.image.%s","digest":"%s","size":%d}' "$1" "$digest" "$(stat --format %s "$2")"
	mv "$2" "$out/images/blobs/$digest"
	echo "$digest" >>"$out/images/blobs-of-$part"
}

# put FILE PATH copies a file into the next layer; link TARGET PATH adds a symbolic link.
put() { install -D "$1" "$work/layer/$2"; }
link() { mkdir -p "$(dirname "$work/layer/$2")" && ln -s "$1" "$work/layer/$2"; }

# layer ends the next layer, and prints its descriptor.
layer() {
	chmod -R go+rX "$work/layer"
	tar --create --file "$work/layer.tar" --directory "$work/layer" --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 . &&
		rm -r "$work/layer" && blob layer.v1.tar "$work/layer.tar"
}

# image NAME[:TAG] ENTRYPOINT LAYER... writes an image; ENTRYPOINT is the inside of a JSON list. Without a tag it is
# served for every tag.
image() {
	local IFS=, digests
	digests=$(grep --only-matching '"sha256:[^"]*"' <<<"${*:3}" | paste --serial --delimiters=,)
	printf '{"os":"linux","architecture":"amd64","config":{"Entrypoint":[%s],"Env":["PATH=%s"]},"rootfs":{"type":"layers","diff_ids":[%s]}}' \
		"$2" /usr/local/bin:/usr/sbin:/usr/bin:/bin "$digests" >"$work/config"
	printf '{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":%s,"layers":[%s]}' \
		"$(blob config.v1+json "$work/config")" "${*:3}" >"$work/manifest"
	blob manifest.v1+json "$work/manifest" | grep --only-matching 'sha256:[^"]*' >"$out/images/tags/$1"
}

# base_layer has glibc, busybox, and the tools with which kubelet, kube-proxy and flannel write packet filters.
base_layer() {
	local name file files=("$debian"/usr/sbin/{nft,xtables-nft-multi} "$lib"/{libpthread.so.0,libdl.so.2,libresolv.so.2,libgcc_s.so.1})
	for name in standard comment MASQUERADE NAT mark MARK conntrack tcp udp; do
		for file in "$lib"/xtables/lib*_$name.so; do
			if [[ -e $file ]]; then files+=("$file"); fi
		done
	done
	for file in "${files[@]}"; do
		put "$file" "${file#"$debian"}"
		root=$work/layer library "$file"
	done
	put "$loader" lib64/ld-linux-x86-64.so.2
	# Without it nft lists tcp as 6. A restarted kube-proxy then takes the entries of all Services for stale ones, and deletes them.
	put "$debian/etc/protocols" etc/protocols
	put "$debian/usr/bin/busybox" bin/busybox
	for name in sh cp mount umount sleep cat ls wget httpd; do link busybox bin/$name; done
	mkdir -p "$work"/layer/{etc,run,var/{lib,log}}
	mkdir --mode 1777 "$work/layer/tmp"
	layer
}

# begin_images removes the blobs that this part has written before, and writes the layer that all parts share.
begin_images() {
	touch "$out/images/blobs-of-$part"
	(cd "$out/images/blobs" && xargs rm -f) <"$out/images/blobs-of-$part"
	rm "$out/images/blobs-of-$part"
	base=$(base_layer)
}

# cluster_images writes the images of Kubernetes and of its pods.
cluster_images() {
	local folder name
	image busybox '"/bin/sh"' "$base"
	image pause '"/bin/sleep","2000000000"' "$base"
	for folder in "$out"/kubernetes/v*; do
		for name in kubelet kube-{apiserver,controller-manager,scheduler,proxy}; do
			put "$folder/bin/$name" usr/local/bin/$name
			# Talos mounts /run at /var/run of the kubelet, and names containerd's socket below /run.
			if [[ $name == kubelet ]]; then link /run var/run; fi
			image "$name:${folder##*/}" "\"/usr/local/bin/$name\"" "$base" "$(layer)"
		done
	done
	put "$programs/coredns" coredns
	image coredns '"/coredns"' "$(layer)"
	put "$programs/flanneld" opt/bin/flanneld
	for name in ip{,6}tables{,-save,-restore}; do link xtables-nft-multi usr/sbin/$name; done
	image flannel '"/opt/bin/flanneld"' "$base" "$(layer)"
	put "$programs/standin" standin
	image cloudscale-cloud-controller-manager '"/standin","cloud-controller"' "$(layer)"
}

# service_images ETCD TAG writes the images of Talos' services on a control plane without Kubernetes.
service_images() {
	put "$suite_folder/standin/kubelet" usr/local/bin/kubelet
	put /dev/null srv/healthz
	image idle-kubelet '"/usr/local/bin/kubelet"' "$base" "$(layer)"
	put "$1" usr/local/bin/etcd
	image "etcd:${2:?Talos names no version of etcd}" '"/usr/local/bin/etcd"' "$base" "$(layer)"
}

# installer_image NAME:TAG INSTALLER UKI writes the image that the Image Factory would build.
installer_image() {
	put "$2" bin/installer
	put "$debian/usr/sbin/mkfs.fat" usr/sbin/mkfs.vfat # for a first installation
	put "$3" usr/install/amd64/vmlinuz.efi
	put "$efi/systemd-bootx64.efi" usr/install/amd64/systemd-boot.efi
	mkdir "$work/layer/boot"
	image "$1" '"/bin/installer"' "$base" "$(layer)"
}
