import type { PeerId, Random } from '../../base/index.ts'
import type { MembershipOptions } from '../config.ts'
import { AntiEntropy } from './anti-entropy.ts'
import { LocalHealth } from './local-health.ts'
import { MemberBroadcasts } from './member-broadcasts.ts'
import { MemberProbes } from './member-probes.ts'
import { MemberQuarantine } from './member-quarantine.ts'
import { memberOf, MemberTable, updateOf, type MemberEntry, type Version } from './member-table.ts'
import type { MemberChange, MembershipEffect, MembershipInit } from './membership-types.ts'
import type { MemberInfo, MembershipMessage, MemberUpdate } from '../messages.ts'
import { Neighbours } from './neighbours.ts'

/**
 * How an update arrived: by current gossip (`rumour`), by anti-entropy, where it may be stale (`exchange`), or with
 * most of a table, which only a new member receives (`bulk`).
 */
export type Via = 'rumour' | 'exchange' | 'bulk'

/** The rules that the parts obey. `Membership` defines and explains them. */
export interface MembershipRules {
  isNewer(reported: Version, known: Version): boolean
  mustRefute(update: MemberUpdate): boolean
  refutingIncarnation(update: MemberUpdate): number
  mayAccuse(): boolean
  timeFactor(about: PeerId): number
  slowdownFor(peer: PeerId): number
  mustCheck(): boolean
  mustVerifyDeath(via: Via, entry: MemberEntry): boolean
  mustForget(goneMs: number, info: MemberInfo): boolean
  countsAsFlap(diedAtMs: number): boolean
  endedQuarantines(nowMs: number): PeerId[]
}

/** The state that the parts of one `Membership` share, and the effects of its step in progress. */
export class MembershipContext {
  readonly options: MembershipOptions
  readonly random: Random
  readonly rules: MembershipRules
  readonly self: MemberEntry
  readonly table = new MemberTable()
  readonly neighbours: Neighbours
  readonly probes: MemberProbes
  readonly broadcasts: MemberBroadcasts
  readonly health: LocalHealth
  readonly quarantine: MemberQuarantine
  readonly antiEntropy: AntiEntropy
  /** Members whose connection closed, and that have been silent since. Lack of processor time does not explain that. */
  readonly disconnected = new Set<PeerId>()
  /** When the next periodic probe is due. */
  probeAtMs: number
  /** 1, or more while this process lacks processor time. */
  slowdown = 1
  /** Time of the step in progress; only the machine sets it. */
  nowMs: number
  effects: MembershipEffect[] = []

  constructor(init: MembershipInit, options: MembershipOptions, random: Random, rules: MembershipRules) {
    const { self, info, incarnation, nowMs } = init
    this.options = options
    this.random = random
    this.rules = rules
    this.self = {
      peerId: self,
      incarnation,
      state: 'alive',
      info,
      accusers: [],
      sinceMs: nowMs,
      checkAtMs: Infinity,
    }
    this.table.add(this.self)
    this.neighbours = new Neighbours(this.table, self)
    this.probes = new MemberProbes(options, random)
    this.broadcasts = new MemberBroadcasts(options, nowMs)
    this.health = new LocalHealth(options.healthFactorMax)
    this.quarantine = new MemberQuarantine(options)
    this.nowMs = nowMs
    // Jitter keeps peers that started together from probing in lockstep.
    this.probeAtMs = nowMs + options.probeIntervalMs * random.next()
    this.antiEntropy = new AntiEntropy({
      options,
      random,
      table: this.table,
      neighbours: this.neighbours,
      slowdown: () => this.slowdown,
      self: this.self,
      nowMs,
      send: (to, message) => this.send(to, message),
    })
    this.broadcasts.relay(updateOf(this.self))
  }

  /** Disseminates a locally originated update. */
  announce(entry: MemberEntry): void {
    this.broadcasts.announce(updateOf(entry))
  }

  publish(batches: readonly MemberUpdate[][]): void {
    for (const updates of batches) this.effects.push({ type: 'publish', updates })
  }

  send(to: PeerId, message: MembershipMessage): void {
    this.effects.push({ type: 'send', to, message })
  }

  changed(change: MemberChange, entry: MemberEntry): void {
    this.effects.push({ type: 'member-changed', change, member: memberOf(entry) })
  }
}
