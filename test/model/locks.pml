/*
 * One lock, two clients and three servers, under every interleaving of requests, elections and clock ticks.
 * docs/internals/testing.md says how to run it, and what it leaves out.
 */

/* The rules. WITHOUT names the one that is left out; 0 leaves out none. */
#define MAJORITY       1  /* replicas: a leader responds only from committed state */
#define NEWEST_LOG     2  /* replicas: a server votes only for a log that is at least as up to date as its own */
#define ONCE           3  /* sessions: a duplicate request is not executed again */
#define SENT           4  /* leases: a holder counts its lease from the request, not from the response */
#define RESTART        5  /* leases: a new leader restarts every lease that it cannot inherit */
#define CONFIRMED      6  /* leases: a leader renews only after a majority has confirmed that it still leads */
#define RETRIED        7  /* deferred release: the client retries it until it gets the final response */
#define SAME_TERM      8  /* deferred release: until then, only that term's leader may accept the client's next acquire */
#define FIRST          9  /* deferred release: the leader writes it before any other entry */
#define NO_WAITER     10  /* deferred release: only if the lock has no waiter */
#define NONE_PENDING  11  /* deferred release: only if no entry for that lock is in flight */

#ifndef WITHOUT
#define WITHOUT 0
#endif
#define keeps(rule) (WITHOUT != rule)

/* The bounds of the search. */
#ifndef TERMS
#define TERMS 2           /* the number of elections */
#endif
#ifndef ROUNDS_A
#define ROUNDS_A 2        /* how often each client takes the lock */
#endif
#ifndef ROUNDS_B
#define ROUNDS_B 1
#endif
#define TTL 2             /* in clock ticks */

#define A 0
#define B 1
#define NOBODY 2

/* The lock's state after applying a log. Each client numbers its acquires from 1. */
typedef Lock {
  byte holder = NOBODY;
  byte waiter = NOBODY;
  byte acquired[2];       /* by client: the last acquire executed */
  byte released[2];       /* by client: the last release executed */
  bool granted[2];        /* by client: whether its newest acquire got the lock, now or earlier */
}

typedef Server {
  byte term;
  /* Durable state: the log, represented by the state that it produces. Logs compare by last term, then by length. */
  Lock log;
  byte lastTerm;
  byte length;            /* entries of that term, without the leader's first */
  /* Volatile state, while it considers itself the leader. */
  bool leads;
  bool serves;            /* its first entry is committed */
  Lock applied;          /* the committed state */
  byte lease;             /* the remaining ticks of the holder's lease */
  byte early = NOBODY;    /* the client whose release it has acknowledged and not written */
}

mtype = { idle, acquiring, holding, releasing };

typedef Client {
  mtype phase = idle;
  byte acquire;           /* the number of its newest acquire */
  byte release;           /* and of its newest release, which ends the grant of the acquire with that number */
  byte sent;              /* the remaining ticks of a lease counted from the request */
  byte left;              /* ticks until its deadline */
  byte early;             /* the term whose leader deferred its release; 0 after the final response */
}

Server server[3];
Client client[2];
byte terms;               /* the latest term */

/* Names for the counterexample trace. */
#define name(i) (i + 1)
#define letter(c) ('A' + c)

/* --- the state machine --------------------------------------------------------------------------------------------- */

inline copy(from, to) {
  to.holder = from.holder;
  to.waiter = from.waiter;
  to.acquired[A] = from.acquired[A];
  to.acquired[B] = from.acquired[B];
  to.released[A] = from.released[A];
  to.released[B] = from.released[B];
  to.granted[A] = from.granted[A];
  to.granted[B] = from.granted[B]
}

inline clear(state) {
  state.holder = NOBODY;
  state.waiter = NOBODY;
  state.acquired[A] = 0;
  state.acquired[B] = 0;
  state.released[A] = 0;
  state.released[B] = 0;
  state.granted[A] = 0;
  state.granted[B] = 0
}

/* The number of the acquire by which a client holds the lock: its newest, unless that one waits behind it. */
#define grantOf(state, c) (state.acquired[c] - (state.waiter == c -> 1 : 0))

inline passOn(state) {
  state.holder = state.waiter;
  state.waiter = NOBODY;
  if
  :: state.holder != NOBODY -> state.granted[state.holder] = true
  :: else
  fi
}

inline runAcquire(state, c, request) {
  state.acquired[c] = request;
  state.granted[c] = (state.holder == NOBODY);
  if
  :: state.holder == NOBODY -> state.holder = c
  :: else -> state.waiter = c
  fi
}

inline runRelease(state, c, request) {
  state.released[c] = request;
  if
  :: state.holder == c && grantOf(state, c) == request -> passOn(state)
  :: else
  fi
}

/* --- replicas ------------------------------------------------------------------------------------------------------ */

/* Whether the leader has uncommitted entries. */
#define isOnWay(s) (!isApplied(s))
#define isApplied(s) ( \
  s.log.holder == s.applied.holder && s.log.waiter == s.applied.waiter && \
  s.log.acquired[A] == s.applied.acquired[A] && s.log.acquired[B] == s.applied.acquired[B] && \
  s.log.released[A] == s.applied.released[A] && s.log.released[B] == s.applied.released[B])

/* A majority of three: the leader and one that knows of no newer term. */
#define isConfirmed(i) (server[(i + 1) % 3].term <= server[i].term || server[(i + 2) % 3].term <= server[i].term)

#define isNewer(one, two) \
  (one.lastTerm > two.lastTerm || (one.lastTerm == two.lastTerm && one.length >= two.length))

inline forget(s) {
  s.leads = false;
  s.serves = false;
  clear(s.applied);
  s.lease = 0;
  s.early = NOBODY
}

/* The leader commits its log. A lease starts with its grant, and restarts with each leader. */
inline apply(s) {
  if
  :: !s.serves -> s.lease = (keeps(RESTART) -> TTL : 0)
  :: s.serves && (s.log.holder != s.applied.holder ||
                  s.log.holder != NOBODY && grantOf(s.log, s.log.holder) != grantOf(s.applied, s.log.holder)) -> s.lease = TTL
  :: else
  fi;
  if
  :: s.log.holder == NOBODY -> s.lease = 0
  :: else
  fi;
  s.serves = true;
  copy(s.log, s.applied)
}

inline written(s) {
  s.length++;
  if
  :: keeps(MAJORITY)
  :: else -> apply(s)
  fi
}

/* The deferred release: acknowledged, but not written yet. */
inline writeEarly(i) {
  if
  :: server[i].early != NOBODY ->
     printf("n%d writes the deferred release of %c\n", name(i), letter(server[i].early));
     runRelease(server[i].log, server[i].early, grantOf(server[i].applied, server[i].early));
     server[i].early = NOBODY;
     written(server[i])
  :: else
  fi
}

/* The servers are symmetric, so one initial election is enough. */
#define isFirst(i, j) (i == 0 && j == 1)

inline isElectedBy(i, j) {
  d_step {
    terms < TERMS && (terms > 0 || isFirst(i, j)) && (isNewer(server[i], server[j]) || !keeps(NEWEST_LOG)) ->
    terms++;
    forget(server[i]);
    forget(server[j]);
    server[i].term = terms;
    server[j].term = terms;
    server[i].leads = true;
    server[i].lastTerm = terms;
    server[i].length = 0;
    printf("n%d is elected by n%d, for term %d\n", name(i), name(j), terms)
  }
}

inline sendsLogTo(i, j) {
  d_step {
    server[i].leads && server[j].term <= server[i].term &&
      (server[j].lastTerm != server[i].lastTerm || server[j].length != server[i].length) ->
    forget(server[j]);
    server[j].term = server[i].term;
    copy(server[i].log, server[j].log);
    server[j].lastTerm = server[i].lastTerm;
    server[j].length = server[i].length;
    apply(server[i]);
    printf("n%d copies the log of n%d: a majority has it\n", name(j), name(i))
  }
}

/* --- requests: what a client has sent arrives at any leader, at any later time, once, often or never --------------- */

#define isNew(i, c) (server[i].log.acquired[c] < client[c].acquire)
#define isRepeated(i, c) (client[c].acquire > 0 && server[i].log.holder != c && server[i].log.waiter != c)
#define mayAsk(i, c) (client[c].early == 0 || client[c].early == server[i].term)

inline takesAcquire(i, c) {
  d_step {
    server[i].serves && (isNew(i, c) || isRepeated(i, c) && !keeps(ONCE)) && (mayAsk(i, c) || !keeps(SAME_TERM)) ->
    if
    :: keeps(FIRST) -> writeEarly(i)
    :: else
    fi;
    if
    :: isNew(i, c) -> printf("n%d writes %c's acquire\n", name(i), letter(c))
    :: else -> printf("n%d writes %c's duplicate acquire\n", name(i), letter(c))
    fi;
    runAcquire(server[i].log, c, client[c].acquire);
    written(server[i])
  }
}

#define repeatsRelease(c) (client[c].phase == releasing || client[c].early != 0)

#define mayKeep(s, c) ( \
  s.early == NOBODY && s.applied.holder == c && grantOf(s.applied, c) == client[c].release && \
  (s.applied.waiter == NOBODY || !keeps(NO_WAITER)) && (!isOnWay(s) || !keeps(NONE_PENDING)))

inline takesRelease(i, c) {
  d_step {
    server[i].serves && repeatsRelease(c) && server[i].early != c && server[i].log.released[c] < client[c].release ->
    if
    :: mayKeep(server[i], c) ->
       server[i].early = c;
       printf("n%d defers %c's release\n", name(i), letter(c))
    :: else ->
       writeEarly(i);
       runRelease(server[i].log, c, client[c].release);
       written(server[i]);
       printf("n%d writes %c's release\n", name(i), letter(c))
    fi
  }
}

inline writesKept(i) {
  d_step {
    server[i].early != NOBODY -> writeEarly(i)
  }
}

/* Only an entry ends a grant. The leader proposes one if the lease has expired and another client waits. */
inline endsLease(i) {
  d_step {
    server[i].serves && server[i].lease == 0 && server[i].applied.waiter != NOBODY && !isOnWay(server[i]) ->
    printf("n%d writes that %c's lease is over\n", name(i), letter(server[i].applied.holder));
    passOn(server[i].log);
    written(server[i])
  }
}

/* --- responses: they arrive at once, since a late one would guarantee less ----------------------------------------- */

inline answersAcquire(i, c) {
  d_step {
    server[i].serves && client[c].phase == acquiring &&
      server[i].applied.acquired[c] == client[c].acquire && server[i].applied.granted[c] ->
    client[c].phase = holding;
    client[c].left = (keeps(SENT) -> client[c].sent : TTL);
    client[c].sent = 0;
    printf("n%d tells %c that it has the lock\n", name(i), letter(c))
  }
}

inline answersEarly(i, c) {
  d_step {
    server[i].early == c && repeatsRelease(c) && client[c].early != server[i].term ->
    client[c].early = (keeps(RETRIED) -> server[i].term : 0);
    if
    :: client[c].phase == releasing -> client[c].phase = idle
    :: else
    fi;
    printf("n%d acknowledges %c's deferred release\n", name(i), letter(c))
  }
}

inline answersRelease(i, c) {
  d_step {
    server[i].serves && repeatsRelease(c) && server[i].applied.released[c] == client[c].release ->
    client[c].early = 0;
    if
    :: client[c].phase == releasing -> client[c].phase = idle
    :: else
    fi;
    printf("n%d sends the final response to %c's release\n", name(i), letter(c))
  }
}

inline renews(i, c) {
  d_step {
    server[i].serves && client[c].phase == holding && client[c].left > 0 && client[c].left < TTL &&
      server[i].applied.holder == c && server[i].early != c && (isConfirmed(i) || !keeps(CONFIRMED)) ->
    client[c].left = TTL;
    server[i].lease = TTL;
    printf("n%d renews %c's lease\n", name(i), letter(c))
  }
}

/* --- processes ----------------------------------------------------------------------------------------------------- */

#define serves(i, c) \
  :: takesAcquire(i, c) \
  :: takesRelease(i, c) \
  :: answersAcquire(i, c) \
  :: answersEarly(i, c) \
  :: answersRelease(i, c) \
  :: renews(i, c)

#define meets(i, j) \
  :: isElectedBy(i, j) \
  :: sendsLogTo(i, j)

active [3] proctype aServer() {
end:
  do
  meets(_pid, (_pid + 1) % 3)
  meets(_pid, (_pid + 2) % 3)
  serves(_pid, A)
  serves(_pid, B)
  :: writesKept(_pid)
  :: endsLease(_pid)
  od
}

#define rounds(c) (c == A -> ROUNDS_A : ROUNDS_B)

inline acts(c) {
end:
  do
  :: d_step {
       client[c].phase == idle && client[c].acquire < rounds(c) ->
       client[c].phase = acquiring;
       client[c].acquire++;
       client[c].sent = TTL;
       printf("%c asks for the lock\n", letter(c))
     }
  :: d_step {
       client[c].phase == holding ->
       client[c].phase = releasing;
       client[c].left = 0;
       client[c].release = client[c].acquire;
       printf("%c releases the lock\n", letter(c))
     }
  od
}

/* In this order A acts first in a counterexample. */
active proctype clientB() { acts(B) }
active proctype clientA() { acts(A) }

inline tick(timer) {
  timer = (timer > 0 -> timer - 1 : 0)
}

active proctype clocks() {
end:
  do
  :: d_step {
       client[A].sent + client[B].sent + client[A].left + client[B].left +
         server[0].lease + server[1].lease + server[2].lease > 0 ->
       tick(client[A].sent);
       tick(client[B].sent);
       tick(client[A].left);
       tick(client[B].left);
       tick(server[0].lease);
       tick(server[1].lease);
       tick(server[2].lease);
       printf("time passes\n")
     }
  od
}

/* --- invariants ---------------------------------------------------------------------------------------------------- */

#define hasLock(c) (client[c].phase == holding && client[c].left > 0)

/* The client has finished, the leader still lists it as the holder, and neither will ever end the grant. */
#define isForgotten(i, c) ( \
  client[c].phase == idle && client[c].early == 0 && \
  server[i].serves && isConfirmed(i) && !isOnWay(server[i]) && server[i].applied.holder == c && server[i].early != c)

#define waitsForNobody(i) (server[i].early != NOBODY && server[i].applied.waiter != NOBODY)
#define waitsForItself(i) (server[i].applied.waiter != NOBODY && server[i].applied.waiter == server[i].applied.holder)

active proctype promises() {
end:
  if
  :: d_step { hasLock(A) && hasLock(B) -> printf("BROKEN: two clients have the lock\n"); assert(false) }
  :: d_step {
       isForgotten(0, A) || isForgotten(1, A) || isForgotten(2, A) ||
         isForgotten(0, B) || isForgotten(1, B) || isForgotten(2, B) ->
       printf("BROKEN: a client keeps a lock that it released\n");
       assert(false)
     }
  :: d_step {
       waitsForNobody(0) || waitsForNobody(1) || waitsForNobody(2) ->
       printf("BROKEN: a client waits for a lock that was released\n");
       assert(false)
     }
  :: d_step {
       waitsForItself(0) || waitsForItself(1) || waitsForItself(2) ->
       printf("BROKEN: a client waits for itself\n");
       assert(false)
     }
  :: atomic {
       timeout && (client[A].phase != idle || client[B].phase != idle) ->
       printf("BROKEN: a client waits forever\n");
       assert(false)
     }
  fi
}
