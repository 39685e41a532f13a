/** The next step for each kind of trouble, in the same words for `status`, `doctor` and the console. No IO. */

export const REMEDIES = {
  fullDisk:
    'find what fills it with sudo du -xh /var | sort -h | tail, and delete that; bramble log trim frees bramble’s own data',
  readOnlyDiskHere:
    'sudo dmesg shows the disk’s errors. Reboot this node, which repairs the file system. If it turns read-only again, replace the disk',
} as const;

export const describeConflict = (address: string, mac: string): string =>
  `the machine with the MAC address ${mac} also has ${address}`;

export const remedyForConflict = (address: string, mac: string): string =>
  `find that machine in the router’s list or with ip neighbour | grep ${mac}. If it runs bramble, run there: sudo systemctl disable --now bramble-vip@${address}. Otherwise remove the address from it`;
