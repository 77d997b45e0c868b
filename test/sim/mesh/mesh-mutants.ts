import { MUTANTS } from '../raft/mutants.ts'
import type { MeshMutant } from './mesh-peer.ts'

export interface PlantedBug {
  mutant: MeshMutant
  /** The trouble in which it does harm soonest. */
  profile: string
  /** First seed, where earlier ones fail for another reason, show nothing, or take long to. @default 1 */
  from?: number
  /** What is seen of it. */
  harm: RegExp
}

/**
 * Bugs of storage planted one at a time, each the breach of one rule of the design. Seeds of the named profile must
 * find them; a checker that misses them proves nothing by its silence.
 */
export const PLANTED_BUGS: Readonly<Record<string, PlantedBug>> = {
  'says that a block is durable before it is synced': {
    from: 136,
    mutant: { store: { acksBeforeSync: true } },
    profile: 'crashes',
    harm: /no disk has a good copy|not healed|nobody has put/,
  },
  'names holders that never acknowledged': {
    mutant: { writer: { claimsUnacknowledged: true } },
    profile: 'everything',
    harm: /no disk has a good copy|not healed/,
    from: 8,
  },
  'commits without any acknowledgement': {
    mutant: { writer: { needsNoAck: true } },
    profile: 'everything',
    harm: /no disk has a good copy|not healed/,
    from: 13,
  },
  'counts a copy when it is asked for, and drops the old one': {
    mutant: { nameNode: { countsCopiesUnmade: true } },
    from: 3,
    profile: 'churn',
    harm: /last good copy|no disk has a good copy|not healed/,
  },
  'lets surplus copies go without a look at those that stay': {
    mutant: { nameNode: { dropsUnchecked: true } },
    profile: 'rot and fewer copies',
    harm: /last good copy|no disk has a good copy/,
    from: 6,
  },
  'promotes and retires a move at once, before the new owners have a copy': {
    // Else the new owners say themselves that they have nothing, soon enough to be given it; nothing else breaks here.
    mutant: { nameNode: { retiresAtOnce: true }, blocks: { noAntiEntropy: true } },
    from: 7,
    profile: 'churn',
    harm: /last good copy|no disk has a good copy|named as holder .* no good copy/,
  },
  'deletes on order, whatever it has applied itself': {
    mutant: { blocks: { deletesOnOrder: true } },
    profile: 'churn',
    harm: /deletes its copy|last good copy|no disk has a good copy|not healed/,
  },
  'collects the blocks of open writes': {
    mutant: { blocks: { collectsOpenWrites: true } },
    profile: 'crashes',
    harm: /which an open write has under its lease|no disk has a good copy/,
  },
  'collects the block of a small file without fencing its late log entry': {
    mutant: { blocks: { collectsUnfenced: true } },
    from: 10,
    profile: 'calm',
    harm: /no disk has a good copy|last good copy/,
  },
  'collects garbage by an old view and without grace': {
    mutant: { blocks: { collectsWithoutBarrier: true } },
    profile: 'churn',
    harm: /which an open write has under its lease|no disk has a good copy|last good copy/,
    from: 6,
  },
  'reads without looking at checksums': {
    mutant: { store: { readsUnverified: true }, blocks: { readsUnchecked: true } },
    profile: 'rot',
    harm: /which nobody has put/,
  },
  'copies without looking at checksums': {
    mutant: { store: { readsUnverified: true }, blocks: { copiesUnverified: true } },
    from: 3,
    profile: 'rot',
    harm: /no good copy|no disk has a good copy/,
  },
  'never looks at blocks that nobody reads': {
    mutant: { blocks: { noScrub: true } },
    from: 3,
    profile: 'rot',
    harm: /named as holder .* no good copy/,
  },
  'does not tell that its disk was lost': {
    mutant: { blocks: { noAntiEntropy: true } },
    from: 6,
    profile: 'rot',
    harm: /named as holder .* no good copy/,
  },
  'goes on after a failed flush': {
    mutant: { raft: { ignoresFailedFlush: true } },
    profile: 'disks',
    harm: /before it is synced|no majority of disks|lacks/,
  },
  'takes each try of a mutation for a new one': {
    mutant: { log: { newSessionEachTry: true } },
    from: 72,
    profile: 'everything',
    harm: /not linearizable/,
  },
  'forgets in snapshots what clients were answered': {
    mutant: { log: { forgetsSessionsInSnapshot: true } },
    profile: 'crashes',
    harm: /is not what the log makes of it|answers|not linearizable/,
  },
  'forgets the fences of slots in snapshots': {
    mutant: { log: { forgetsFencesInSnapshot: true } },
    profile: 'churn',
    harm: /is not what the log makes of it|answers/,
  },
  'applies a command twice after it was restored': {
    mutant: { log: { appliesTwiceAfterRestore: true } },
    profile: 'crashes',
    harm: /is not what the log makes of it|answers/,
  },
  'collects what only snapshots show': {
    mutant: { blocks: { collectsSnapshots: true } },
    profile: 'calm',
    harm: /last good copy|no disk has a good copy/,
  },
  'leaves before its data is elsewhere': {
    mutant: { drain: { leavesUnverified: true } },
    profile: 'comings and goings',
    harm: /leaves while it (owns|is a holder)|no disk has a good copy/,
  },
  'votes after losing its log': {
    from: 48,
    mutant: { raft: MUTANTS['votes after losing its log'] },
    profile: 'amnesia',
    // If it elects itself, no leader is left to settle its log.
    harm: /is not settled|voted for|both lead|lacks|is lost|differs|no majority of disks/,
  },
  'judges leases by its own wall clock': {
    mutant: { log: { appliesWithWallClock: true } },
    profile: 'clocks',
    harm: /answers|is not what the log makes of it/,
  },
  'reads what happens to be applied here': {
    mutant: { log: { readsWithoutBarrier: true } },
    profile: 'partitions',
    harm: /not linearizable/,
  },
}
