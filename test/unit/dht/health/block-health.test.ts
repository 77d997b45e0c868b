import { readFile } from 'node:fs/promises'
import { describe, expect, it } from 'vitest'
import type { BlockId } from '../../../../src/base/index.ts'
import { HedgePolicy } from '../../../../src/dht/transfer/hedge-policy.ts'
import { ReplicaRepairer } from '../../../../src/dht/health/replica-repairer.ts'
import { Scrubber } from '../../../../src/dht/health/scrubber.ts'
import { SlotAudit } from '../../../../src/dht/health/slot-audit.ts'
import type { DamagedReplica } from '../../../../src/dht/health/replica-repairer.ts'
import {
  HEALTH_SCENARIOS,
  REAL_PARTS,
  type HealthParts,
  type Scenario,
} from '../../../support/dht/health-scenarios.ts'

/** Bugs planted one at a time, each with the scenario that must find it. */
const MUTANTS: Record<string, { parts: Partial<HealthParts>; foundBy: keyof typeof HEALTH_SCENARIOS }> = {
  'reads skip checksum verification': {
    parts: {
      readLocal: async (peer, block, start) =>
        (await readFile(peer.store.pathOf(block.blockId))).subarray(start),
    },
    foundBy: 'wrong bytes are never returned',
  },
  'the scrubber skips blocks that are due': {
    parts: {
      Scrub: class extends Scrubber {
        override async pass(): Promise<number> {
          return Promise.resolve(0)
        }
      },
    },
    foundBy: 'the scrub finds a flipped byte and repairs it',
  },
  'the scrub verifies, but repairs nothing': {
    parts: {
      Repairer: class extends ReplicaRepairer {
        override async check(): ReturnType<ReplicaRepairer['check']> {
          return Promise.resolve({ found: 'good', now: 'good' })
        }
      },
    },
    foundBy: 'the scrub finds a flipped byte and repairs it',
  },
  'the audit expects no block': {
    parts: {
      Audit: class extends SlotAudit {
        protected override expectedIn(): [] {
          return []
        }
      },
    },
    foundBy: 'a replica that is missing from a disk is detected and re-replicated',
  },
  'a missing replica is detected but not reported': {
    parts: {
      Repairer: class extends ReplicaRepairer {
        override async reportMissing(): Promise<void> {
          return Promise.resolve()
        }
      },
    },
    foundBy: 'a replica that is missing from a disk is detected and re-replicated',
  },
  'the garbage collector deletes the blocks of open writes': {
    parts: { isSurplus: (peer, blockId) => peer.ports.namespace().blockOf(blockId) === undefined },
    foundBy: 'garbage collection spares open writes and files, also after clock jumps',
  },
  'a corrupt replica is quarantined even if it is the only one': {
    parts: {
      Repairer: class extends ReplicaRepairer {
        readonly #store: HealthStore
        constructor(...args: ConstructorParameters<typeof ReplicaRepairer>) {
          super(...args)
          this.#store = args[0].store
        }
        protected override async quarantine(
          blockId: BlockId,
          _found: DamagedReplica['state'],
        ): Promise<boolean> {
          return this.#store.quarantine(blockId)
        }
      },
    },
    foundBy: 'the only replica of a block stays readable',
  },
  'hedged reads are not limited': {
    parts: {
      Hedges: class extends HedgePolicy {
        override take(): boolean {
          this.counts.hedged++
          return true
        }
      },
    },
    foundBy: 'at most one read in twenty is hedged',
  },
}
type HealthStore = ConstructorParameters<typeof ReplicaRepairer>[0]['store']

const scenarios: [string, Scenario][] = Object.entries(HEALTH_SCENARIOS)

describe('block health', () => {
  it.each(scenarios)('%s', async (_name, scenario) => {
    expect(await scenario(REAL_PARTS)).toEqual([])
  })
})

describe('the scenarios detect an injected bug', () => {
  it.each(Object.entries(MUTANTS))('%s', async (_name, { parts, foundBy }) => {
    expect(await HEALTH_SCENARIOS[foundBy]({ ...REAL_PARTS, ...parts })).not.toEqual([])
  })
})
