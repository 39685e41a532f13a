#!/bin/sh
# Builds an image for the emulated board from Debian 13's arm64 packages. It is laid out as Raspberry Pi OS: a
# boot partition from which cloud-init reads its files, a root partition that grows at the first boot, no user, and
# SSH disabled. It has no firmware, so a real board does not boot from it.
#
# image.sh IMAGE: as root. IMAGE appears only when it is complete.
set -eu

[ -n "${HAS_OWN_MOUNTS-}" ] || HAS_OWN_MOUNTS=1 exec unshare --mount sh "$0" "$@"

image=$1
work=$(mktemp -d "$image.XXXXXX")
formats=/proc/sys/fs/binfmt_misc
trap 'rm -rf --one-file-system "$work"; [ ! -e $formats/bramble-$$ ] || echo -1 >$formats/bramble-$$' EXIT
trap 'exit 1' HUP INT TERM
root=$work/root

# The packages' scripts run arm64 programs. Where no service has registered QEMU for those, this does until it exits.
if [ "$(uname -m)" != aarch64 ]; then
  [ -e $formats/register ] || mount -t binfmt_misc none $formats
  [ -e $formats/qemu-aarch64 ] || sed "s/^:[^:]*/:bramble-$$/" /usr/lib/binfmt.d/qemu-aarch64.conf >$formats/register
fi
# QEMU's default processor authenticates pointers, which makes Debian 13's programs several times slower.
export QEMU_CPU=cortex-a53

# put FILE: writes its input to that file of the image.
put() {
  install -D -m 644 /dev/stdin "$root$1"
}

# The board has no internet access, so site.yml's packages are downloaded now. This machine's own apt and dpkg-deb do
# that and unpack the kernel, because they are several times faster than the emulated ones.
cat >"$work/download" <<'END'
set -eu
export APT_CONFIG="$MMDEBSTRAP_APT_CONFIG"
apt-get clean
apt-get install --yes --download-only --no-install-recommends libatomic1 nftables prometheus-node-exporter
mkdir "$1/srv/packages"
mv "$1"/var/cache/apt/archives/*.deb "$1/srv/packages"
cd "$1/tmp"
apt-get download $(apt-cache depends linux-image-cloud-arm64 | awk '/Depends: linux-image/ { print $2 }')
dpkg-deb --fsys-tarfile linux-image-*.deb | tar --extract --keep-directory-symlink --directory "$1"
END
mmdebstrap --variant=minbase --mode=root --architectures=arm64 --skip=check/qemu \
  --aptopt='Acquire::Languages "none"' --aptopt='APT::Sandbox::User "root"' \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
  --dpkgopt='path-exclude=/usr/share/locale/*/LC_MESSAGES/*' \
  --include=klibc-utils,systemd-sysv,systemd-timesyncd,dbus,udev,kmod,procps,e2fsprogs \
  --include=cloud-init,cloud-guest-utils,fdisk,netplan.io,iproute2,openssh-server,sudo,python3-apt \
  --customize-hook="sh '$work/download' \"\$1\"" \
  trixie "$root"

# Those packages are apt's only source.
rm -f "$root"/etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/packages ./' | put /etc/apt/sources.list
for package in "$root"/srv/packages/*.deb; do
  dpkg-deb --field "$package"
  printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "${package##*/}" "$(stat -c %s "$package")" \
    "$(sha256sum <"$package" | cut -d' ' -f1)"
done | put /srv/packages/Packages
# site.yml does not refresh package lists that are less than a day old, even empty ones.
chroot "$root" apt-get update --quiet=2

put /etc/fstab <<'END'
/dev/disk/by-label/rootfs / ext4 defaults,noatime 0 0
/dev/disk/by-label/bootfs /boot/firmware vfat defaults 0 0
END
put /etc/cloud/cloud.cfg.d/99-board.cfg <<'END'
datasource_list: [NoCloud, None]
datasource:
  NoCloud:
    seedfrom: file:///boot/firmware/
apt:
  preserve_sources_list: true
# An emulated processor is slow to generate a locale or an RSA key.
locale: false
ssh_genkeytypes: [ed25519]
END
printf '[Unit]\nRequiresMountsFor=/boot/firmware\n' | put /etc/systemd/system/cloud-init-local.service.d/boot.conf
chroot "$root" systemctl --quiet disable ssh
chroot "$root" systemctl --quiet enable systemd-networkd
# mmdebstrap has copied the first two from this machine.
echo raspberrypi | put /etc/hostname
put /etc/resolv.conf </dev/null
rm -f "$root"/etc/ssh/ssh_host_*

# The initramfs only mounts the root partition. Under emulation, mkinitramfs takes minutes, and so does its udev.
kernel=$(ls "$root/usr/lib/modules")
disk=$work/disk
mkdir -p "$disk/dev" "$disk/card" "$disk/usr/lib" "$work/boot" "$root/boot/firmware"
cp -a "$root/usr/lib/klibc/bin" "$disk"
cp "$root"/usr/lib/klibc-*.so "$disk/usr/lib"
ln -s usr/lib "$disk/lib"
chroot "$root" depmod "$kernel"
modules=
for file in $(chroot "$root" modprobe --set-version "$kernel" --show-depends --all virtio_pci virtio_blk crc32c_generic ext4 |
  awk '$1 == "insmod" && !seen[$2]++ { print $2 }'); do
  module=$(basename "$file" .ko.xz)
  xzcat "$root$file" >"$disk/$module.ko"
  modules="$modules $module"
done
install -m 755 /dev/stdin "$disk/init" <<END
#!/bin/sh
export PATH=/bin
mount -t devtmpfs dev /dev
for module in $modules; do insmod /\$module.ko; done
until [ -e /dev/vda2 ]; do sleep 1; done
mount -t ext4 /dev/vda2 /card
mount -o move /dev /card/dev
exec run-init -c /dev/console /card /sbin/init
END
(cd "$disk" && find . | cpio --quiet --create --format=newc) >"$work/boot/initramfs8"

cp "$root/boot/vmlinuz-$kernel" "$work/boot/kernel8.img"
echo 'console=serial0,115200 net.ifnames=0' >"$work/boot/cmdline.txt"
# The flasher detects cloud-init by these files.
echo '#cloud-config' >"$work/boot/user-data"
touch "$work/boot/meta-data" "$work/boot/network-config"

# In MiB: 4 for the partition table, 128 for the boot partition, the rest for the root partition.
truncate --size=1536M "$work/image"
printf 'start=4MiB, size=128MiB, type=c\nstart=132MiB, type=83\n' | sfdisk --quiet "$work/image"
mkfs.vfat -F 32 -n bootfs -C "$work/fat" $((128 * 1024)) >/dev/null 2>&1
mcopy -i "$work/fat" "$work"/boot/* ::
dd if="$work/fat" of="$work/image" bs=1M seek=4 conv=notrunc,sparse status=none
mke2fs -q -t ext4 -L rootfs -d "$root" -E offset=$((132 * 1024 * 1024)) "$work/image" $((1536 - 132))M
mv "$work/image" "$image"
echo "Made $image, with Linux $kernel."
