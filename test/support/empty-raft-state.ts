import type { RaftState } from '../../src/gossip/raft/raft-types.ts'

/** The Raft state of a new peer with an empty log. It stays a learner until a leader replicates to it. */
export function emptyRaftState(): RaftState {
  return { hardState: { term: 0 }, entries: [] }
}
