---
# Internal. The low numbers let any drop-in that the owner adds later override these.
raspberrypi_watchdog_file: /etc/systemd/system.conf.d/00-bramble-watchdog.conf
raspberrypi_swap_file: /etc/rpi/swap.conf.d/00-bramble.conf
# Holds the path of cmdline.txt if this role added psi=1 to it.
raspberrypi_psi_record: /var/lib/bramble-site/psi
