#!/bin/sh
# Runs an arm64 board in the world (../nodes/world.sh), with an image file as its SD card. QEMU does not run the firmware,
# so this loads the kernel and its command line from the boot partition. The console goes to stdout.
#
# board.sh CARD NAME
set -eu
card=$1 name=$2
boot=/run/nodes/$name

mkdir -p "$boot"
mcopy -n -o -i "$card@@4M" ::kernel8.img ::initramfs8 ::cmdline.txt "$boot"
ip link show "$name" >/dev/null 2>&1 || ip tuntap add "$name" mode tap
ip link set "$name" master nodes up

# The firmware makes the same substitution.
cmdline="$(sed s/serial0/ttyAMA0/ "$boot/cmdline.txt") quiet systemd.show_status=1"
# These save the emulated processor's time, or allow for its slowness.
cmdline="$cmdline apparmor=0 audit=0 init_on_alloc=0 mitigations=off nokaslr rodata=on cryptomgr.notests"
cmdline="$cmdline systemd.default_device_timeout_sec=1800 systemd.default_timeout_start_sec=1800"
for unit in apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer e2scrub_reap.service fstrim.timer \
  systemd-hwdb-update.service ldconfig.service systemd-journal-catalog-update.service systemd-binfmt.service; do
  cmdline="$cmdline systemd.mask=$unit"
done
# With fixed addresses, QEMU translates a program once instead of once for each process.
cmdline="$cmdline norandmaps"
# Without periodic writeback, a power cut loses what nobody has synced, however long ago it was written.
cmdline="$cmdline sysctl.vm.dirty_writeback_centisecs=0"

echo "kill -KILL $$" >"$boot/cut-power"
# The machine `virt` with a Pi 4's processor. The host keeps every completed write when QEMU is killed, so it need not sync.
# While the board computes, its clock counts instructions, 1 ns each. Its timers and watchdogs then see a Pi's speed.
exec qemu-system-aarch64 -machine virt -cpu cortex-a72 -m 2G -accel tcg,tb-size=1024 -icount shift=0 \
  -nodefaults -display none -no-reboot -serial stdio \
  -kernel "$boot/kernel8.img" -initrd "$boot/initramfs8" -append "$cmdline" \
  -drive "file=$card,if=virtio,format=raw,cache=unsafe" -device virtio-rng-pci \
  -netdev "tap,id=cable,ifname=$name,script=no,downscript=no" -device virtio-net-pci,netdev=cable,romfile=
