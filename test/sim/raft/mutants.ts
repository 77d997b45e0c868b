import type { PeerId } from '../../../src/base/index.ts'
import { Membership } from '../../../src/gossip/membership/membership.machine.ts'
import type { LivePeer } from '../../../src/gossip/raft/live-peer.ts'
import { RaftMachine } from '../../../src/gossip/raft/raft.machine.ts'
import {
  VotersMachine,
  type ProposeVoters,
  type VotersEvent,
  type VotersView,
} from '../../../src/gossip/raft/voters.machine.ts'
import type { MemberProgramInit } from '../membership/member-program.ts'
import type { Mutant } from './raft-program.ts'

/**
 * Bugs injected one at a time, each violating one rule. They show that the checker can detect such violations.
 * All are made from outside: a subclass of the real machine, or a driver that breaks its contract.
 */
export const MUTANTS = {
  'votes twice in a term': {
    machine: class extends RaftMachine {
      override mayVoteFor(_candidate: PeerId, lastIndex: number, lastTerm: number): boolean {
        return this.log.isUpToDate(lastIndex, lastTerm)
      }
    },
  },
  'votes for a log that lacks entries': {
    machine: class extends RaftMachine {
      override mayVoteFor(candidate: PeerId): boolean {
        return this.votedFor === undefined || this.votedFor === candidate
      }
    },
  },
  'forgets its vote in a crash': {
    persist: effect => {
      const { hardState, ...rest } = effect
      return hardState === undefined ? effect : { ...rest, hardState: { term: hardState.term } }
    },
  },
  'acknowledges before the disk has it': { sendBeforeSync: true },
  'counts its own entries before its disk has them': {
    machine: class extends RaftMachine {
      override ownMatch(): number {
        return this.log.lastIndex
      }
    },
  },
  'commits entries of earlier terms by counting': {
    machine: class extends RaftMachine {
      override mayCommit(): boolean {
        return true
      }
    },
  },
  'changes voters before its own first entry is committed': {
    machine: class extends RaftMachine {
      override mayChangeConfig(): boolean {
        return !this.configPending
      }
    },
  },
  'changes voters while a change is pending': {
    machine: class extends RaftMachine {
      override mayChangeConfig(): boolean {
        return this.hasCommittedInTerm()
      }
    },
  },
  'votes after losing its log': {
    machine: class extends RaftMachine {
      override mayPromise(): boolean {
        return true
      }
    },
  },
  'counts the answers of a peer that lost its log': {
    machine: class extends RaftMachine {
      override mayCount(): boolean {
        return true
      }
    },
  },
  'goes on as before on an earlier copy of its disk': {
    machine: class extends RaftMachine {
      override mayKeepLife(): boolean {
        return true
      }
    },
  },
  'commits whatever it holds up to the index of a heartbeat': {
    machine: class extends RaftMachine {
      override mayCommitUnseen(index: number): boolean {
        return index <= this.log.lastIndex
      }
    },
  },
  'answers reads without asking a majority': {
    machine: class extends RaftMachine {
      override mayAnswerRead(): boolean {
        return true
      }
    },
  },
  'answers reads before its own first entry is committed': {
    machine: class extends RaftMachine {
      override hasCommittedInTerm(): boolean {
        return true
      }
    },
  },
} satisfies Record<string, Mutant>

export type MutantName = keyof typeof MUTANTS

/** The same for the choice of voters. These bugs cost availability, because Raft keeps any choice safe. */
export const VOTERS_MUTANTS = {
  'promotes temporary peers': misreading(peer => ({ ...peer, temporary: false })),
  'ignores zones': misreading(peer => ({ ...peer, zone: '' })),
  'never removes a dead voter without a replacement': proposing((changes, { voters, live }) => {
    const hasLearner = live.some(({ peerId, temporary }) => temporary !== true && !voters.includes(peerId))
    return hasLearner ? changes : []
  }),
  'removes dead voters of the last three': proposing((changes, { voters, live, mayChange }) => {
    const alive = voters.filter(voter => live.some(({ peerId }) => peerId === voter))
    if (!mayChange || voters.length !== 3 || alive.length !== 2) return changes
    return [{ type: 'propose-voters', voters: alive, reason: 'a mutant' }]
  }),
} satisfies Record<string, typeof VotersMachine>

function misreading(change: (peer: LivePeer) => LivePeer): typeof VotersMachine {
  const misread = (view: VotersView): VotersView => ({ ...view, live: view.live.map(change) })
  return class extends VotersMachine {
    override step(event: VotersEvent, nowMs: number): ProposeVoters[] {
      return super.step(event.type === 'ticked' ? { ...event, view: misread(event.view) } : event, nowMs)
    }

    override nominees(view: VotersView): PeerId[] {
      return super.nominees(misread(view))
    }
  }
}

function proposing(
  instead: (changes: ProposeVoters[], view: VotersView) => ProposeVoters[],
): typeof VotersMachine {
  return class extends VotersMachine {
    override step(event: VotersEvent, nowMs: number): ProposeVoters[] {
      const changes = super.step(event, nowMs)
      return event.type === 'ticked' ? instead(changes, event.view) : changes
    }
  }
}

/** The same for membership. */
export const MEMBER_MUTANTS = {
  'believes old news': class extends Membership {
    override isNewer(): boolean {
      return true
    }
  },
  'never refutes': class extends Membership {
    override mustRefute(): boolean {
      return false
    }
  },
} satisfies Record<string, NonNullable<MemberProgramInit['machine']>>
