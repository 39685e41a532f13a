// Short labels for Raft messages, for the diagram in the playground and the console.

import type { Flight } from './raft-view.ts';

export type Said = Pick<Flight, 'kind' | 'isReply' | 'words'>;

/** A message summary, as produced by core/wire/raft-trace.ts. */
export interface Brief {
  readonly message: string;
  readonly term: number;
  readonly first: number;
  readonly last: number;
}

export function sayBrief({ message, term, first, last }: Brief): Said {
  switch (message) {
    case 'heartbeat':
      return { kind: 'heartbeat', isReply: false, words: `heartbeat, term ${term}` };
    case 'heartbeat-reply':
      return { kind: 'heartbeat', isReply: true, words: 'heartbeat ack' };
    case 'pre-vote':
      return { kind: 'vote', isReply: false, words: `PreVote, term ${term}` };
    case 'pre-vote-reply':
      return { kind: 'vote', isReply: true, words: first === 1 ? 'pre-vote granted' : 'pre-vote denied' };
    case 'vote':
      return { kind: 'vote', isReply: false, words: `RequestVote, term ${term}` };
    case 'vote-reply':
      return { kind: 'vote', isReply: true, words: first === 1 ? 'vote granted' : 'vote denied' };
    case 'append': {
      const words =
        last < first ? 'no entry' : first === last ? `entry ${first}` : `entries ${first}–${last}`;
      return { kind: 'entries', isReply: false, words };
    }
    case 'append-reply':
      return { kind: 'entries', isReply: true, words: `durable up to ${first}` };
    case 'append-gap':
      return { kind: 'entries', isReply: true, words: `missing ${first}–${last}` };
    case 'append-conflict':
      return { kind: 'entries', isReply: true, words: `conflict at ${first}` };
    case 'transfer':
      return { kind: 'vote', isReply: false, words: 'leader transfer' };
    case 'newer-term':
      return { kind: 'vote', isReply: true, words: `newer term ${term}` };
    default:
      // A newer release may send other message types.
      return { kind: 'hello', isReply: false, words: message };
  }
}
