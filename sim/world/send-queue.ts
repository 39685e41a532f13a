/**
 * The transmit queue of a host's network interface. All destinations share it, so a heartbeat waits behind bulk data
 * for another host. Like Linux's, it is limited in packets, and drops what does not fit.
 */

/** An Ethernet frame carries this much of a datagram. A larger datagram travels in IP fragments. */
const PACKET_PAYLOAD_BYTES = 1_480;

export class SendQueue {
  readonly #bytesPerMs: number;
  readonly #packetsMax: number;
  /** When each queued packet will have left, oldest first. */
  readonly #leavesAt: number[] = [];

  /** Linux's default length is 1,000 packets. */
  constructor(bytesPerMs: number, packetsMax = 1_000) {
    this.#bytesPerMs = bytesPerMs;
    this.#packetsMax = packetsMax;
  }

  /**
   * Returns the time until the datagram has left, or null if the queue drops any part of it. The fragments that fit are
   * still sent, and use up bandwidth.
   */
  add(sizeBytes: number, now: number): number | null {
    const queue = this.#leavesAt;
    while ((queue[0] ?? Number.POSITIVE_INFINITY) <= now) queue.shift();
    let leavesAt = queue.at(-1) ?? now;
    for (let leftBytes = sizeBytes; leftBytes > 0; leftBytes -= PACKET_PAYLOAD_BYTES) {
      if (queue.length >= this.#packetsMax) return null;
      leavesAt += Math.min(leftBytes, PACKET_PAYLOAD_BYTES) / this.#bytesPerMs;
      queue.push(leavesAt);
    }
    return leavesAt - now;
  }
}
