#!/usr/bin/env bash
# Makes the images that kubeadm asks for, of programs that are on this machine, with podman and buildah:
#   images.sh DEBIAN KUBERNETES_PROGRAMS ETCD ETCD_TAG OUT
set -euo pipefail
debian=$1 kube=$2 etcd=$3 etcd_tag=$4 out=$5 registry=registry.k8s.io
version=$("$kube/kubeadm" version -o short)
wanted=$("$kube/kubeadm" config images list --kubernetes-version "$version")
# The images have the names of real ones, so they are kept out of the user's own image store.
store=$(mktemp -d)
trap 'umount "$store/graph/overlay" 2>/dev/null || true; rm -rf --one-file-system "$store"' EXIT
export CONTAINERS_STORAGE_CONF=$store/storage.conf
printf '[storage]\ndriver = "overlay"\ngraphroot = "%s/graph"\nrunroot = "%s/run"\n' "$store" "$store" >"$CONTAINERS_STORAGE_CONF"
tar -C "$debian" --exclude=./proc --exclude=./sys --exclude=./dev --exclude=./usr/share --exclude=./var/lib/apt -cf - . |
  podman import -q - localhost/node >/dev/null

# NAME BASE SOURCE=TARGET, then settings of the image.
image() {
  local name=$1 base=$2 source=${3%%=*} target=${3#*=} container root
  shift 3
  container=$(buildah from "$base")
  root=$(buildah mount "$container")
  mkdir -p "$root/tmp"
  chmod 1777 "$root/tmp"
  install -D -m 755 "$source" "$root/$target"
  buildah umount "$container" >/dev/null
  buildah config "$@" "$container"
  buildah commit -q --rm "$container" "$name" >/dev/null
  images+=("$name")
}

images=() path=(--env PATH=/usr/local/bin:/usr/bin:/usr/sbin:/bin:/sbin)
for program in kube-apiserver kube-controller-manager kube-scheduler kube-proxy; do
  image "$registry/$program:$version" localhost/node "$kube/$program=usr/local/bin/$program" "${path[@]}"
done
image "$(grep /coredns: <<<"$wanted")" scratch "$kube/coredns=coredns" --entrypoint '["/coredns"]'
# containerd.toml names one version, and kubeadm may ask for another.
for name in $({ grep /pause: <<<"$wanted"; echo "$registry/pause:3.10.1"; } | uniq); do
  image "$name" scratch "$(command -v busybox)=bin/busybox" --entrypoint '["/bin/busybox","sleep","2147483647"]'
done
image "$registry/etcd:$etcd_tag" localhost/node "$etcd=usr/local/bin/etcd" "${path[@]}"
podman save -q -m -o "$out" "${images[@]}"
