#!/bin/sh
# Builds an image for the emulated Raspberry Pi 3 from Debian 13's arm64 packages. It is laid out as Raspberry Pi OS: a
# boot partition from which cloud-init reads its files, a root partition that grows at the first boot, no user, and
# SSH disabled. It has no firmware, so a real board does not boot from it.
#
# image.sh IMAGE: as root. IMAGE appears only when it is complete.
set -eu

refuse() {
  echo "Cannot make the image: $1" >&2
  exit 2
}

[ $# = 1 ] || refuse "name its file: image.sh IMAGE"
[ ! -e "$1" ] || refuse "$1 exists already"
[ "$(id -u)" = 0 ] || refuse "this needs root"
for program in mmdebstrap arch-test mkfs.vfat mcopy mke2fs sfdisk cpio xzcat; do
  command -v $program >/dev/null ||
    refuse "it needs $program: apt-get install mmdebstrap arch-test dosfstools mtools e2fsprogs fdisk cpio xz-utils"
done
arch-test arm64 >/dev/null || refuse "this machine does not run arm64 programs: apt-get install qemu-user-static binfmt-support"

image=$1
work=$(mktemp -d "$image.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
trap 'exit 1' HUP INT TERM
root=$work/root
# QEMU's default processor authenticates pointers, which makes Debian 13's programs several times slower.
export QEMU_CPU=cortex-a53

# put FILE: writes its input to that file of the image.
put() {
  install -D -m 644 /dev/stdin "$root$1"
}

# The board has no internet access, so site.yml's packages are downloaded now. INITRD=No: this script builds the initramfs.
INITRD=No mmdebstrap --variant=minbase --mode=root --architectures=arm64 \
  --aptopt='Acquire::Languages "none"' \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
  --dpkgopt='path-exclude=/usr/share/locale/*/LC_MESSAGES/*' \
  --include=linux-image-arm64,initramfs-tools,klibc-utils,systemd-sysv,systemd-timesyncd,dbus,udev,kmod,procps,e2fsprogs \
  --include=cloud-init,cloud-guest-utils,fdisk,netplan.io,iproute2,openssh-server,sudo,python3-apt \
  --customize-hook='chroot "$1" apt-get clean' \
  --customize-hook='chroot "$1" apt-get install --yes --download-only --no-install-recommends chrony prometheus-node-exporter' \
  --customize-hook='mkdir "$1/srv/packages" && mv "$1"/var/cache/apt/archives/*.deb "$1/srv/packages"' \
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
modules='bcm2835 crc32c_generic crc16 mbcache jbd2 ext4'
for module in $modules; do
  xzcat "$root/usr/lib/modules/$kernel/$(grep -Eo "^kernel/(crypto|lib|fs|drivers/mmc)/([^:]*/)?$module\.ko\.xz" \
    "$root/usr/lib/modules/$kernel/modules.dep")" >"$disk/$module.ko"
done
install -m 755 /dev/stdin "$disk/init" <<END
#!/bin/sh
export PATH=/bin
mount -t devtmpfs dev /dev
for module in $modules; do insmod /\$module.ko; done
until [ -e /dev/mmcblk?p2 ]; do sleep 1; done
mount -t ext4 /dev/mmcblk?p2 /card
mount -o move /dev /card/dev
exec run-init -c /dev/console /card /sbin/init
END
(cd "$disk" && find . | cpio --quiet --create --format=newc) >"$work/boot/initramfs8"

cp "$root/boot/vmlinuz-$kernel" "$work/boot/kernel8.img"
cp "$root/usr/lib/linux-image-$kernel/broadcom/bcm2837-rpi-3-b.dtb" "$work/boot/bcm2710-rpi-3-b.dtb"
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
