import { pick, type PeerId } from '../../base/index.ts'
import type { MemberLifecycle } from './member-lifecycle.ts'
import type { MemberPinger } from './member-pinger.ts'
import type { Probe } from './member-probes.ts'
import { updateOf, type MemberEntry } from './member-table.ts'
import type { MembershipContext } from './membership-context.ts'
import { DIGEST_MAX } from '../messages.ts'
import { suspicionTimeoutMs } from './suspicion.ts'

/** Turns failed probes into accusations, and unrefuted suspicions into deaths. */
export class FailureDetector {
  readonly #context: MembershipContext
  readonly #pinger: MemberPinger
  readonly #lifecycle: MemberLifecycle

  constructor(context: MembershipContext, pinger: MemberPinger, lifecycle: MemberLifecycle) {
    this.#context = context
    this.#pinger = pinger
    this.#lifecycle = lifecycle
  }

  probeFailed(probe: Probe): void {
    const { options, self, table, health } = this.#context
    // Helpers that answer nothing at all hint at a fault of this peer or of its links.
    health.worsen((probe.helpers?.length ?? 0) - probe.nacked.size)
    const entry = table.get(probe.target)
    if (entry === undefined || entry.incarnation !== probe.incarnation || entry.state === 'left') return
    if ((entry.state !== 'dead' && !this.#context.rules.mayAccuse()) || entry.accusers.includes(self.peerId))
      return
    if (entry.state === 'alive') this.#lifecycle.enter(entry, 'suspect')
    const isConfirmed = entry.accusers.length > options.confirmations
    if (entry.accusers.length >= options.accusersMax) entry.accusers.pop()
    entry.accusers.push(self.peerId)
    if (!isConfirmed) this.#context.announce(entry)
  }

  /** Probes the suspects that are due, and declares dead those whose time is up. */
  checkSuspects(): void {
    const { options, random, self, table, broadcasts, nowMs } = this.#context
    if (table.entriesIn('suspect').size === 0 || !this.#context.rules.mayAccuse()) return
    const members = table.liveCount
    const distant: PeerId[] = []
    for (const entry of table.entriesIn('suspect')) {
      const limitMs = suspicionTimeoutMs(members, Math.max(0, entry.accusers.length - 1), options)
      if (nowMs >= entry.checkAtMs) {
        entry.checkAtMs = this.#lifecycle.checkTime()
        if (!this.#observes(entry)) distant.push(entry.peerId)
        else if (this.#context.rules.mustCheck()) this.#pinger.probe(entry.peerId)
      }
      if (nowMs - entry.sinceMs < limitMs) continue
      this.#lifecycle.enter(entry, 'dead')
      // All peers declare the suspect dead about now, each by itself: it is enough that its accusers publish it.
      if (entry.accusers.includes(self.peerId)) this.#context.announce(entry)
      else broadcasts.relay(updateOf(entry))
    }
    // A neighbour has the refutations that this peer missed, and asking it takes no new connection.
    const asked = distant.length > 0 ? pick(random, this.#pinger.helpersFor(undefined)) : undefined
    if (asked !== undefined)
      this.#context.send(asked, {
        type: 'news',
        updates: [],
        wanted: distant.slice(0, DIGEST_MAX),
        more: false,
      })
  }

  /** A suspect's time stands still during a stall, and passes more slowly while processor time is lacking. */
  delaySuspicions(passedMs: number, stalledMs: number): void {
    const { table, nowMs } = this.#context
    for (const entry of table.entriesIn('suspect')) {
      const countedMs = (passedMs - stalledMs) / this.#context.rules.slowdownFor(entry.peerId)
      const delayMs = Math.min(passedMs - countedMs, nowMs - entry.sinceMs)
      entry.checkAtMs += delayMs
      entry.sinceMs = Math.min(nowMs, entry.sinceMs + delayMs)
    }
  }

  /**
   * Probes a dead member that has few accusers. Probe rounds skip dead members, so one that died during a partition
   * would otherwise never have enough accusers for the leader to propose `peer-down`.
   */
  seekDead(peer: PeerId): void {
    const { options, self, table } = this.#context
    const accusers = table.get(peer)?.accusers ?? []
    if (accusers.length <= options.confirmations && !accusers.includes(self.peerId)) this.#pinger.probe(peer)
  }

  /** Whether to probe a suspect now. Its neighbours may have failed with it, so random peers replace missing accusers. */
  #observes({ peerId, accusers }: MemberEntry): boolean {
    const { options, random, self, table, neighbours } = this.#context
    if (neighbours.has(peerId) || accusers.includes(self.peerId)) return true
    const missing = options.confirmations + 1 - accusers.length
    return random.next() * table.entriesIn('alive').size < 2 * missing
  }
}
