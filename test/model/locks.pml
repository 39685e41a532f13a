/*
 * One lock, two clients and three servers, in every order in which requests, elections and clocks can meet.
 * docs/internals/testing.md says how to run it, and what it leaves out.
 */

/* The rules. WITHOUT names the one that is left out; 0 leaves out none. */
#define MAJORITY       1  /* replicas: a leader answers from what a majority has on disk */
#define NEWEST_LOG     2  /* replicas: a server votes only for a log that is at least as new as its own */
#define ONCE           3  /* sessions: a request that comes again does not run again */
#define SENT           4  /* leases: a holder counts its lease from when it asked, not from the answer */
#define ANEW           5  /* leases: a new leader starts every lease anew */
#define CONFIRMED      6  /* leases: a leader renews only after a majority has confirmed that it still leads */
#define REPEATED       7  /* early release: the client repeats it until it is answered for good */
#define SAME_TERM      8  /* early release: until then, only the leader of that term may take the client's next acquire */
#define FIRST          9  /* early release: the leader writes it before any other entry */
#define NOBODY_WAITS  10  /* early release: only of a lock for which no client waits */
#define NONE_ON_WAY   11  /* early release: only if no entry for that lock is on its way */

#ifndef WITHOUT
#define WITHOUT 0
#endif
#define keeps(rule) (WITHOUT != rule)

/* How much happens. */
#ifndef TERMS
#define TERMS 2           /* elections, of the first leader and of one after it */
#endif
#ifndef ROUNDS_A
#define ROUNDS_A 2        /* how often each client takes the lock */
#endif
#ifndef ROUNDS_B
#define ROUNDS_B 1
#endif
#define TTL 2             /* ticks of the clocks */

#define A 0
#define B 1
#define NOBODY 2

/* What the entries of a log make of the lock. Requests have numbers: a client's first acquire, its second, and so on. */
typedef Lock {
  byte holder = NOBODY;
  byte waiter = NOBODY;
  byte acquired[2];       /* by client: the newest acquire that ran */
  byte released[2];       /* by client: the newest release that ran */
  bool granted[2];        /* by client: whether its newest acquire got the lock, now or earlier */
}

typedef Server {
  byte term;
  /* On its disk: the log, as the state that it makes. Of two logs, the one with the newer last term is newer, then the longer. */
  Lock log;
  byte lastTerm;
  byte length;            /* entries of that term, without the leader's first */
  /* In its memory while it leads, or believes so. */
  bool leads;
  bool serves;            /* its first entry is on a majority */
  Lock applied;          /* what a majority has */
  byte lease;             /* ticks that are left to the holder */
  byte early = NOBODY;    /* the client whose release it has acknowledged and not written */
}

mtype = { idle, asks, holds, leaves };

typedef Client {
  mtype does = idle;
  byte acquire;           /* the number of its newest acquire */
  byte release;           /* and of its newest release, which ends the grant of the acquire with that number */
  byte sent;              /* ticks that would be left of a lease that began when it asked */
  byte left;              /* ticks until its deadline */
  byte early;             /* the term whose leader acknowledged its release early; 0 once that is answered for good */
}

Server server[3];
Client client[2];
byte terms;               /* the newest */

/* For what a counterexample says. */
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

/* Whether the leader's last entries are not on a majority yet. */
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

/* The leader learns that a majority has its log. A lease begins with its grant, and anew with each leader. */
inline apply(s) {
  if
  :: !s.serves -> s.lease = (keeps(ANEW) -> TTL : 0)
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

/* The release that the leader has only acknowledged so far. */
inline writeEarly(i) {
  if
  :: server[i].early != NOBODY ->
     printf("n%d writes the release of %c that it kept\n", name(i), letter(server[i].early));
     runRelease(server[i].log, server[i].early, grantOf(server[i].applied, server[i].early));
     server[i].early = NOBODY;
     written(server[i])
  :: else
  fi
}

/* The servers are alike, so one way to begin is enough. */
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
    :: else -> printf("n%d writes %c's acquire, which came again\n", name(i), letter(c))
    fi;
    runAcquire(server[i].log, c, client[c].acquire);
    written(server[i])
  }
}

#define repeatsRelease(c) (client[c].does == leaves || client[c].early != 0)

#define mayKeep(s, c) ( \
  s.early == NOBODY && s.applied.holder == c && grantOf(s.applied, c) == client[c].release && \
  (s.applied.waiter == NOBODY || !keeps(NOBODY_WAITS)) && (!isOnWay(s) || !keeps(NONE_ON_WAY)))

inline takesRelease(i, c) {
  d_step {
    server[i].serves && repeatsRelease(c) && server[i].early != c && server[i].log.released[c] < client[c].release ->
    if
    :: mayKeep(server[i], c) ->
       server[i].early = c;
       printf("n%d keeps %c's release in memory\n", name(i), letter(c))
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

/* Nothing but an entry ends a grant. The leader proposes one if the lease is over and another client waits. */
inline endsLease(i) {
  d_step {
    server[i].serves && server[i].lease == 0 && server[i].applied.waiter != NOBODY && !isOnWay(server[i]) ->
    printf("n%d writes that %c's lease is over\n", name(i), letter(server[i].applied.holder));
    passOn(server[i].log);
    written(server[i])
  }
}

/* --- answers: one that a client gets late is worth less, so these arrive at once ----------------------------------- */

inline answersAcquire(i, c) {
  d_step {
    server[i].serves && client[c].does == asks &&
      server[i].applied.acquired[c] == client[c].acquire && server[i].applied.granted[c] ->
    client[c].does = holds;
    client[c].left = (keeps(SENT) -> client[c].sent : TTL);
    client[c].sent = 0;
    printf("n%d tells %c that it has the lock\n", name(i), letter(c))
  }
}

inline answersEarly(i, c) {
  d_step {
    server[i].early == c && repeatsRelease(c) && client[c].early != server[i].term ->
    client[c].early = (keeps(REPEATED) -> server[i].term : 0);
    if
    :: client[c].does == leaves -> client[c].does = idle
    :: else
    fi;
    printf("n%d acknowledges %c's release early\n", name(i), letter(c))
  }
}

inline answersRelease(i, c) {
  d_step {
    server[i].serves && repeatsRelease(c) && server[i].applied.released[c] == client[c].release ->
    client[c].early = 0;
    if
    :: client[c].does == leaves -> client[c].does = idle
    :: else
    fi;
    printf("n%d answers %c's release for good\n", name(i), letter(c))
  }
}

inline renews(i, c) {
  d_step {
    server[i].serves && client[c].does == holds && client[c].left > 0 && client[c].left < TTL &&
      server[i].applied.holder == c && server[i].early != c && (isConfirmed(i) || !keeps(CONFIRMED)) ->
    client[c].left = TTL;
    server[i].lease = TTL;
    printf("n%d renews %c's lease\n", name(i), letter(c))
  }
}

/* --- who acts ------------------------------------------------------------------------------------------------------ */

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
       client[c].does == idle && client[c].acquire < rounds(c) ->
       client[c].does = asks;
       client[c].acquire++;
       client[c].sent = TTL;
       printf("%c asks for the lock\n", letter(c))
     }
  :: d_step {
       client[c].does == holds ->
       client[c].does = leaves;
       client[c].left = 0;
       client[c].release = client[c].acquire;
       printf("%c lets go of the lock\n", letter(c))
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

/* --- what is promised ---------------------------------------------------------------------------------------------- */

#define hasLock(c) (client[c].does == holds && client[c].left > 0)

/* The client thinks that it is through, the leader still takes it for the holder, and neither will ever end that. */
#define isForgotten(i, c) ( \
  client[c].does == idle && client[c].early == 0 && \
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
       printf("BROKEN: the lock stays with a client that let go\n");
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
       timeout && (client[A].does != idle || client[B].does != idle) ->
       printf("BROKEN: a client waits for ever\n");
       assert(false)
     }
  fi
}
