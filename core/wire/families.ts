/** The first byte of every message is its family. The sender's key class determines which families it may send. */

export const MESSAGE_FAMILIES = { clientRequest: 1, clientResponse: 2, raft: 3, peer: 4 } as const;
