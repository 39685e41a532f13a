// Short labels for Raft messages, for the diagram in the playground and the console.

import type { Flight } from './raft-view.ts';

export type MessageLabel = Pick<Flight, 'kind' | 'isReply' | 'text'>;

/** A message summary, as produced by core/wire/raft-trace.ts. */
export interface MessageSummary {
  readonly message: string;
  readonly term: number;
  readonly first: number;
  readonly last: number;
}

export function describeRaftMessage({ message, term, first, last }: MessageSummary): MessageLabel {
  switch (message) {
    case 'heartbeat':
      return { kind: 'heartbeat', isReply: false, text: `heartbeat, term ${term}` };
    case 'heartbeat-reply':
      return { kind: 'heartbeat', isReply: true, text: 'heartbeat ack' };
    case 'pre-vote':
      return { kind: 'vote', isReply: false, text: `PreVote, term ${term}` };
    case 'pre-vote-reply':
      return { kind: 'vote', isReply: true, text: first === 1 ? 'pre-vote granted' : 'pre-vote denied' };
    case 'vote':
      return { kind: 'vote', isReply: false, text: `RequestVote, term ${term}` };
    case 'vote-reply':
      return { kind: 'vote', isReply: true, text: first === 1 ? 'vote granted' : 'vote denied' };
    case 'append': {
      const text = last < first ? 'no entry' : first === last ? `entry ${first}` : `entries ${first}–${last}`;
      return { kind: 'entries', isReply: false, text };
    }
    case 'append-reply':
      return { kind: 'entries', isReply: true, text: `durable up to ${first}` };
    case 'append-gap':
      return { kind: 'entries', isReply: true, text: `missing ${first}–${last}` };
    case 'append-conflict':
      return { kind: 'entries', isReply: true, text: `conflict at ${first}` };
    case 'transfer':
      return { kind: 'vote', isReply: false, text: 'leader transfer' };
    case 'newer-term':
      return { kind: 'vote', isReply: true, text: `newer term ${term}` };
    default:
      // A newer release may send other message types.
      return { kind: 'hello', isReply: false, text: message };
  }
}
