// The settings of an owner who used a node before bramble came.

/** Where the playbooks find the model and the boot partition of the Raspberry Pi that `OWNER_SETTINGS` imitates. */
export const AS_RASPBERRY_PI = { raspberrypi_model_file: '/boot/model', raspberrypi_boot: '/boot' } as const;

/** A firewall that allows only SSH, a time server, a journal limit, a watchdog, no swap, and unusual modes. */
export const OWNER_SETTINGS = `set -e
apt-get install -y --no-install-recommends ufw >/dev/null 2>&1
ufw allow 22/tcp
ufw allow from 192.0.2.0/24 to any port 7710 proto tcp comment mine
ufw --force enable
echo 'Raspberry Pi 4 Model B' >/boot/model
echo 'console=tty1 rootwait' >/boot/cmdline.txt
cd /etc
echo NTP=192.0.2.1 >>systemd/timesyncd.conf
mkdir -p -m 0750 systemd/journald.conf.d systemd/system.conf.d
mkdir -p rpi/swap.conf.d
printf '[Journal]\\nSystemMaxUse=20M\\n' >systemd/journald.conf.d/size.conf
printf '[Manager]\\nRuntimeWatchdogSec=3min\\n' >systemd/system.conf.d/watchdog.conf
printf '[Main]\\nMechanism=none\\n' >rpi/swap.conf.d/90-no-swap.conf`;
