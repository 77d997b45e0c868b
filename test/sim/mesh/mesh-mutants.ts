import { MUTANTS } from '../raft/mutants.ts'
import type { MeshMutant } from './mesh-peer.ts'

export interface PlantedBug {
  mutant: MeshMutant
  /** The fault profile that exposes the bug soonest. */
  profile: string
  /** First seed, where earlier ones fail for another reason, show nothing, or take long to. @default 1 */
  from?: number
  /** The expected failure message. */
  harm: RegExp
}

/**
 * Storage bugs, injected one at a time. Each violates one design rule. Seeds of the named profile must
 * expose them, which shows that the checker can detect such violations.
 */
export const PLANTED_BUGS: Readonly<Record<string, PlantedBug>> = {
  'acknowledges a block before it is synced': {
    from: 180,
    mutant: { store: { acksBeforeSync: true } },
    profile: 'crashes',
    harm: /no disk has a good copy|not healed|nobody has put/,
  },
  'lists replica holders that never acknowledged the write': {
    mutant: { writer: { claimsUnacknowledged: true } },
    profile: 'everything',
    harm: /no disk has a good copy|not healed/,
    from: 50,
  },
  'commits without any acknowledgement': {
    mutant: { writer: { needsNoAck: true } },
    profile: 'everything',
    harm: /no disk has a good copy|not healed/,
    from: 21,
  },
  'counts a replica as soon as its copy is requested, and deletes the old one': {
    mutant: { nameNode: { countsCopiesUnmade: true } },
    from: 3,
    profile: 'churn',
    harm: /last good copy|no disk has a good copy|not healed/,
  },
  'deletes excess replicas without verifying the remaining ones': {
    mutant: { nameNode: { dropsUnchecked: true } },
    profile: 'rot and fewer copies',
    harm: /last good copy|no disk has a good copy/,
    from: 26,
  },
  'completes a slot move before the new owners have a replica': {
    // Anti-entropy is off too, or the new owners would report the missing replicas in time to hide the bug.
    mutant: { nameNode: { retiresAtOnce: true }, blocks: { noAntiEntropy: true } },
    from: 8,
    profile: 'churn',
    harm: /last good copy|no disk has a good copy|named as holder .* no good copy/,
  },
  'obeys a delete request without checking its own applied state': {
    mutant: { blocks: { deletesOnOrder: true } },
    profile: 'churn',
    harm: /deletes its copy|last good copy|no disk has a good copy|not healed/,
  },
  'garbage-collects the blocks of open writes': {
    mutant: { blocks: { collectsOpenWrites: true } },
    profile: 'crashes',
    harm: /which an open write has under its lease|no disk has a good copy/,
  },
  'garbage-collects the block of a small file without fencing its late log entry': {
    mutant: { blocks: { collectsUnfenced: true } },
    from: 10,
    profile: 'calm',
    harm: /no disk has a good copy|last good copy/,
  },
  'collects garbage from a stale view and without a grace period': {
    mutant: { blocks: { collectsWithoutBarrier: true } },
    profile: 'churn',
    harm: /which an open write has under its lease|no disk has a good copy|last good copy/,
    from: 10,
  },
  'reads without verifying checksums': {
    mutant: { store: { readsUnverified: true }, blocks: { readsUnchecked: true } },
    profile: 'rot',
    harm: /which nobody has put/,
  },
  'copies replicas without verifying checksums': {
    mutant: { store: { readsUnverified: true }, blocks: { copiesUnverified: true } },
    from: 3,
    profile: 'rot',
    harm: /no good copy|no disk has a good copy/,
  },
  'never scrubs its blocks': {
    mutant: { blocks: { noScrub: true } },
    from: 4,
    profile: 'rot',
    harm: /named as holder .* no good copy/,
  },
  'does not report the loss of its disk': {
    mutant: { blocks: { noAntiEntropy: true } },
    from: 9,
    profile: 'rot',
    harm: /named as holder .* no good copy/,
  },
  'continues after a failed flush': {
    mutant: { raft: { ignoresFailedFlush: true } },
    profile: 'disks',
    harm: /before it is synced|no majority of disks|lacks/,
    from: 2,
  },
  'treats each retry of a mutation as a new request': {
    mutant: { log: { newSessionEachTry: true } },
    from: 82,
    profile: 'everything',
    harm: /not linearizable/,
  },
  'omits client sessions from snapshots': {
    mutant: { log: { forgetsSessionsInSnapshot: true } },
    profile: 'crashes',
    harm: /is not what the log makes of it|answers|not linearizable/,
  },
  'omits slot fences from snapshots': {
    mutant: { log: { forgetsFencesInSnapshot: true } },
    profile: 'churn',
    harm: /is not what the log makes of it|answers/,
  },
  'applies a command twice after restoring a snapshot': {
    mutant: { log: { appliesTwiceAfterRestore: true } },
    profile: 'crashes',
    harm: /is not what the log makes of it|answers/,
    from: 4,
  },
  'garbage-collects blocks that only snapshots reference': {
    mutant: { blocks: { collectsSnapshots: true } },
    profile: 'calm',
    harm: /last good copy|no disk has a good copy/,
  },
  'leaves the mesh before its blocks are replicated elsewhere': {
    mutant: { drain: { leavesUnverified: true } },
    profile: 'comings and goings',
    harm: /leaves while it (owns|is a holder)|no disk has a good copy/,
  },
  'votes after losing its log': {
    from: 62,
    mutant: { raft: MUTANTS['votes after losing its log'] },
    profile: 'amnesia',
    // If it elects itself, no leader is left to settle its log.
    harm: /is not settled|voted for|both lead|lacks|is lost|differs|no majority of disks/,
  },
  'expires leases by its own wall clock': {
    mutant: { log: { appliesWithWallClock: true } },
    profile: 'clocks',
    harm: /answers|is not what the log makes of it/,
  },
  'serves reads from local state without a read barrier': {
    mutant: { log: { readsWithoutBarrier: true } },
    profile: 'partitions',
    harm: /not linearizable/,
    from: 55,
  },
}
