/*
 * How a new leader inherits the remaining time of a lease: one holder and three servers, under every interleaving of
 * elections, renewals, lost messages, restarts and clock ticks. locks.pml shows that a lock has one holder if no leader's
 * lease ends before the holder's deadline. This model shows that an inherited lease does not.
 */

#define WITNESS        1  /* inheritance: a majority must vouch for the table, not only the new leader */
#define NO_LATER_ROUND 2  /* inheritance: a witness has seen no heartbeat round beyond those that the table covers */
#define HAS_REPLICA    3  /* inheritance: a server without a replica is no witness, since it may have restarted */
#define PREDECESSOR    4  /* inheritance: the table is that of the last leader that served */
#define OWN_RENEWALS   5  /* inheritance: a renewal during the handover overrides the table */

#ifndef WITHOUT
#define WITHOUT 0
#endif
#define keeps(rule) (WITHOUT != rule)

#define TERMS 3
#define ROUNDS 3          /* heartbeat rounds in each term */
#define TTL 2             /* in clock ticks */

/* All of it is volatile except the term. */
typedef Server {
  byte term;
  bool leads;
  bool records;           /* its handover has ended, and the table is its own */
  bool renewed;           /* it has renewed the lease during its handover */
  byte sent;              /* its last heartbeat round as the leader */
  byte lease;             /* the remaining ticks of the lease, as the leader */
  /* The table: whose it is, the last round that it covers, the last round seen, and the lease's remaining ticks. */
  byte ofTerm;
  byte round;
  byte heard;
  byte left;
}

Server server[3];
byte terms;
byte deadline;            /* the holder's remaining ticks */

#define name(i) (i + 1)

inline follow(s, newTerm) {
  s.term = newTerm;
  s.leads = false;
  s.records = false;
  s.renewed = false;
  s.sent = 0;
  s.lease = 0
}

inline emptyTable(s, newTerm) {
  s.ofTerm = newTerm;
  s.round = 0;
  s.heard = 0;
  s.left = 0
}

inline startRecording(s) {
  emptyTable(s, s.term);
  s.left = s.lease;
  s.records = true;
  s.renewed = false
}

/* The servers are symmetric, so one initial election is enough. */
inline isElectedBy(i, j) {
  d_step {
    terms < TERMS && (terms > 0 || i == 0 && j == 1) ->
    terms++;
    follow(server[i], terms);
    follow(server[j], terms);
    server[i].leads = true;
    server[i].lease = TTL;
    printf("n%d is elected by n%d, for term %d\n", name(i), name(j), terms)
  }
}

/* The follower's acknowledgement makes a majority, and confirms a renewal. The table beside the heartbeat may be lost. */
inline heartbeat(i, j, renews, hasTable) {
  d_step {
    server[i].leads && server[i].sent < ROUNDS && server[j].term <= server[i].term && (server[i].records || !hasTable) ->
    server[i].sent++;
    follow(server[j], server[i].term);
    if
    :: renews ->
       deadline = TTL;
       server[i].lease = TTL;
       server[i].renewed = !server[i].records;
       printf("n%d renews the lease, confirmed by n%d\n", name(i), name(j))
    :: else
    fi;
    if
    :: server[i].records -> server[i].round = server[i].sent; server[i].heard = server[i].sent; server[i].left = server[i].lease
    :: else
    fi;
    if
    :: server[j].ofTerm != server[i].term -> emptyTable(server[j], server[i].term)
    :: else
    fi;
    server[j].heard = server[i].sent;
    if
    :: hasTable ->
       server[j].round = server[i].sent;
       server[j].left = server[i].left;
       printf("n%d receives the table of n%d\n", name(j), name(i))
    :: else
    fi
  }
}

/* `best` is the server whose replica the new leader i uses, and k a witness. */
#define hasReplica(k, i) (server[k].round > 0 && (server[k].ofTerm == server[i].term - 1 || !keeps(PREDECESSOR)))
#define vouches(k, i, best) \
  ((hasReplica(k, i) || !keeps(HAS_REPLICA)) && (server[k].heard <= server[best].round || !keeps(NO_LATER_ROUND)))

inline inherits(i, j, best) {
  d_step {
    server[i].leads && !server[i].records && server[j].term == server[i].term && hasReplica(best, i) &&
      vouches(i, i, best) && (vouches(j, i, best) || !keeps(WITNESS)) ->
    server[i].lease = (server[i].renewed && keeps(OWN_RENEWALS) -> server[i].lease : server[best].left);
    startRecording(server[i]);
    printf("n%d inherits the table from n%d\n", name(i), name(best))
  }
}

#define meets(i, j) \
  :: isElectedBy(i, j) \
  :: heartbeat(i, j, false, true) \
  :: heartbeat(i, j, true, true) \
  :: heartbeat(i, j, true, false) \
  :: inherits(i, j, i) \
  :: inherits(i, j, j)

active [3] proctype aServer() {
end:
  do
  meets(_pid, (_pid + 1) % 3)
  meets(_pid, (_pid + 2) % 3)
  :: d_step { server[_pid].leads && !server[_pid].records -> startRecording(server[_pid]) }
  :: d_step { follow(server[_pid], server[_pid].term); emptyTable(server[_pid], 0); printf("n%d restarts\n", name(_pid)) }
  od
}

inline tick(timer) {
  timer = (timer > 0 -> timer - 1 : 0)
}

#define endsEarly(i) (server[i].leads && server[i].term == terms && server[i].lease < deadline)

active proctype clocks() {
end:
  do
  :: d_step {
       tick(deadline);
       tick(server[0].lease);
       tick(server[1].lease);
       tick(server[2].lease);
       tick(server[0].left);
       tick(server[1].left);
       tick(server[2].left);
       printf("time passes\n")
     }
  :: d_step { endsEarly(0) || endsEarly(1) || endsEarly(2) -> printf("BROKEN: a lease ends before its holder's deadline\n"); assert(false) }
  od
}
