/** The ways in which a folder's disk fails. A candidate records the code, and also has the words in its reason. */

export const DISK_FAULTS = ['read-only', 'io-errors'] as const;
export type DiskFault = (typeof DISK_FAULTS)[number];

export const describeDiskFault = (fault: DiskFault): string =>
  `the folder’s disk ${fault === 'read-only' ? 'is read-only' : 'returns I/O errors'}`;
