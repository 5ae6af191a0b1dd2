#!/bin/bash
# Fills a folder with the disk of the emulated machine, and with share/, which it sees as /share.
#
#   prepare.sh FOLDER [OPTION OF deploy/package.sh...]
#
# run.sh calls it in the root of the repository. The machine's Debian and the image of the former
# release are kept under ${XDG_CACHE_HOME:-$HOME/.cache}.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
folder="$1"
share="$folder/share"
cache="${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-kubelet"
release=4447a99
packages=(systemd-sysv udev dbus kmod linux-image-amd64 containerd runc containernetworking-plugins
  iptables iproute2 conntrack procps catatonit curl)
mkdir -p "$share"/{jobs,writes,released} "$cache"

version="$(/usr/bin/python3 -Bc 'from tests.harness import control_plane as c; print(c.VERSION)')"
kubernetes="$(third_party/conda.sh "kubernetes-server=$version" "kubernetes-client=$version")"
services="$(third_party/conda.sh etcd=3.4.16 coredns=1.8.4)"
debian="$cache/debian-$(md5sum <<<"${packages[*]}" | cut -c -8)"
if [[ ! -d "$debian" ]]; then
  mmdebstrap --variant=apt --include="${packages[*]}" bookworm "$folder/debian" \
    ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"}
  mv "$folder/debian" "$debian.part"
  mv "$debian.part" "$debian"
fi

git archive "$release" | tar -x -C "$share/released"
if [[ ! -e "$cache/$release/rasputin-image.tar" ]]; then
  "$share/released/deploy/package.sh" --programs "$(tests/released/programs.sh "$release")" \
    --output "$cache/$release" image
fi
cp "$cache/$release/rasputin-image.tar" "$share/released"
deploy/package.sh "${@:2}" --output "$share/dist" tarball image
cp -r deploy "$here"/{start_kubernetes.sh,writer.yaml} "$share"

# One image is both the pause container and the writer.
CGO_ENABLED=0 tests/clients/go/run.sh writer "$folder/writer"
tools="$(buildah from scratch)"
buildah copy --quiet "$tools" "$debian/usr/bin/catatonit" "$folder/writer" /
buildah config --entrypoint '["/catatonit", "-P"]' "$tools"
buildah commit --quiet --rm "$tools" "docker-archive:$share/tools.tar:tools:1"

root="$folder/root"
cp -a "$debian" "$root"
install -t "$root/usr/local/bin" "$services"/bin/{etcd,coredns} "$here/serve_jobs.sh" \
  "$kubernetes"/bin/kube{adm,ctl,let,-apiserver,-controller-manager,-scheduler,-proxy}
tar -xf "$share"/dist/rasputin-*.tar.gz --strip-components=1 -C "$root/opt"
ln -s /opt/bin/rasputin "$root/usr/local/bin"
echo laptop >"$root/etc/hostname"
printf '127.0.0.1 localhost\n198.51.100.1 laptop\n' >"$root/etc/hosts"
: >"$root/etc/resolv.conf"
mkdir "$root/share"
echo 'share /share 9p trans=virtio,version=9p2000.L,msize=512000 0 0' >"$root/etc/fstab"
printf '%s\n' '[Unit]' RequiresMountsFor=/share '[Service]' ExecStart=serve_jobs.sh Restart=always \
  RestartSec=3 >"$root/etc/systemd/system/jobs.service"
ln -s ../jobs.service "$root/etc/systemd/system/multi-user.target.wants"
cp "$root"/boot/vmlinuz-* "$folder/kernel"
cp "$root"/boot/initrd.img-* "$folder/initrd"
mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$root" "$folder/disk" 30G
rm -rf "$root"
