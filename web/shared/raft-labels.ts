// Says in a few words what one server tells another, for the picture in the playground and in the console.

import type { Flight } from './raft-view.ts';

export type Said = Pick<Flight, 'kind' | 'isReply' | 'words'>;

/** As core/wire/raft-trace.ts makes it of a message. */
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
      return { kind: 'heartbeat', isReply: true, words: 'I hear you' };
    case 'pre-vote':
      return { kind: 'vote', isReply: false, words: `would you vote for me in term ${term}?` };
    case 'pre-vote-reply':
      return { kind: 'vote', isReply: true, words: first === 1 ? 'I would' : 'I would not' };
    case 'vote':
      return { kind: 'vote', isReply: false, words: `vote for me in term ${term}!` };
    case 'vote-reply':
      return { kind: 'vote', isReply: true, words: first === 1 ? `my vote, term ${term}` : 'no vote' };
    case 'append': {
      const words =
        last < first ? 'no entry' : first === last ? `entry ${first}` : `entries ${first}–${last}`;
      return { kind: 'entries', isReply: false, words };
    }
    case 'append-reply':
      return { kind: 'entries', isReply: true, words: `on my disk up to ${first}` };
    case 'append-gap':
      return { kind: 'entries', isReply: true, words: `I lack ${first}–${last}` };
    case 'append-conflict':
      return { kind: 'entries', isReply: true, words: `my log differs at ${first}` };
    case 'transfer':
      return { kind: 'vote', isReply: false, words: 'you lead next' };
    case 'newer-term':
      return { kind: 'vote', isReply: true, words: `it is term ${term} already` };
    default:
      // A server of a later release may know more.
      return { kind: 'hello', isReply: false, words: message };
  }
}
