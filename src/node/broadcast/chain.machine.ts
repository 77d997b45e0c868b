import { invariant } from '../../base/index.ts'
import { BROADCAST } from '../../rdd/index.ts'

export interface ChainReport {
  peer: string
  receivedBytes: number
  /** Sources that it could not read from. */
  failed: readonly string[]
}

interface Member {
  readonly peer: string
  readonly host: string
  readonly joined: { atMs: number; receivedBytes: number }
  reportedMs: number
  receivedBytes: number
  /** The source that it was last assigned. */
  source: Member | undefined
  /** The number of consecutive reports in which it was slow. */
  slowReports: number
  /** The rate, in bytes per ms, of the last follower that was too slow behind this member. */
  slowFollower: number | undefined
}

/**
 * Assigns each peer its source for a broadcast; `Broadcasts` runs it on the tracker, the peer that reads from the
 * program. Peers form a pipeline behind the tracker in order of arrival, so each link carries the value once, and only
 * the first peer of a host reads from another host. An unresponsive peer is removed. A slow one becomes a leaf, which
 * reads from the end of the chain and serves no other host.
 */
export class BroadcastChain {
  readonly #tracker: string
  readonly #sizeBytes: number
  readonly #hostOf: (peer: string) => string | undefined
  readonly #members = new Map<string, Member>()
  /** The tracker first. Members that are not in it are leaves. */
  #chain: Member[] = []
  #movedBytes = 0

  /** @param hostOf A peer without a known host counts as a host of its own. */
  constructor(
    tracker: string,
    sizeBytes: number,
    receivedBytes: number,
    nowMs: number,
    hostOf: (peer: string) => string | undefined = () => undefined,
  ) {
    this.#hostOf = hostOf
    this.#tracker = tracker
    this.#sizeBytes = sizeBytes
    this.#join(tracker, receivedBytes, nowMs)
  }

  /** Grows while any member receives bytes. */
  get movedBytes(): number {
    return this.#movedBytes
  }

  /** @returns the peer to read from; the tracker when there is no better one */
  step({ peer, receivedBytes, failed }: ChainReport, nowMs: number): string {
    this.#dropSilent(peer, nowMs)
    const member = this.#members.get(peer) ?? this.#join(peer, receivedBytes, nowMs)
    const gainedBytes = Math.max(0, receivedBytes - member.receivedBytes)
    const elapsedMs = nowMs - member.reportedMs
    this.#movedBytes += gainedBytes
    member.receivedBytes = receivedBytes
    member.reportedMs = nowMs
    if (peer === this.#tracker || this.#sizeBytes <= BROADCAST.pieceBytesMin) return this.#tracker
    if (elapsedMs >= BROADCAST.reportMs / 2) this.#checkSpeed(member, gainedBytes / elapsedMs)
    const source = this.#sourceOf(member, failed)
    if (source !== member.source) member.slowReports = 0
    member.source = source
    return source.peer
  }

  assertInvariants(): void {
    invariant(this.#chain[0]?.peer === this.#tracker, 'the tracker leads the chain')
    invariant(new Set(this.#chain).size === this.#chain.length, 'nobody is in the chain twice')
    invariant(
      this.#chain.every(member => this.#members.get(member.peer) === member),
      'the chain consists of members',
    )
  }

  #join(peer: string, receivedBytes: number, nowMs: number): Member {
    const member: Member = {
      peer,
      host: this.#hostOf(peer) ?? peer,
      joined: { atMs: nowMs, receivedBytes },
      reportedMs: nowMs,
      receivedBytes,
      source: undefined,
      slowReports: 0,
      slowFollower: undefined,
    }
    const isNear = ({ host }: Member): boolean => host === member.host
    const isOnSlowHost = this.#members.values().some(isNear) && !this.#chain.some(isNear)
    this.#members.set(peer, member)
    if (!isOnSlowHost) this.#chain.push(member)
    return member
  }

  #dropSilent(reporter: string, nowMs: number): void {
    for (const member of this.#members.values()) {
      const { peer, receivedBytes, reportedMs } = member
      if (peer === this.#tracker || peer === reporter || receivedBytes >= this.#sizeBytes) continue
      if (nowMs - reportedMs <= BROADCAST.silentMs) continue
      this.#members.delete(peer)
      this.#unlink(member)
    }
  }

  /** A slow hop is blamed on its receiver. When the next receiver does no better, it is the sender's uplink. */
  #checkSpeed(member: Member, rate: number): void {
    const { source } = member
    if (source === undefined || !this.#chain.includes(member)) return
    const isBehind = source.receivedBytes - member.receivedBytes > rate * BROADCAST.silentMs
    const isSlow = isBehind && rate * BROADCAST.slowTimes < averageRate(source)
    member.slowReports = isSlow ? member.slowReports + 1 : 0
    if (member.slowReports < BROADCAST.slowReports) return
    const before = source.slowFollower
    if (before === undefined || rate > 2 * before || before > 2 * rate) {
      source.slowFollower = rate
      this.#demote(member, source)
    } else if (source.peer !== this.#tracker) this.#demote(source, member)
  }

  /** The peers of a host share its link, so a slow hop between hosts makes leaves of all of them. */
  #demote(slow: Member, otherEnd: Member): void {
    const affected =
      slow.host === otherEnd.host ? [slow] : this.#chain.slice(1).filter(({ host }) => host === slow.host)
    for (const member of affected) this.#unlink(member)
  }

  #unlink(member: Member): void {
    this.#chain = this.#chain.filter(other => other !== member)
    member.source = undefined
  }

  #sourceOf(member: Member, failed: readonly string[]): Member {
    const place = this.#chain.indexOf(member)
    const ahead = (place === -1 ? this.#chain : this.#chain.slice(0, place)).filter(
      ({ peer }) => !failed.includes(peer),
    )
    // A leaf does not switch to a newcomer, which has fewer bytes than the leaf.
    if (place === -1 && member.source !== undefined && ahead.includes(member.source)) return member.source
    const isNear = ({ host, peer }: Member): boolean => host === member.host && !failed.includes(peer)
    const near = ahead.findLast(isNear) ?? (place === -1 ? this.#before(member).findLast(isNear) : undefined)
    if (near !== undefined) return near
    // Hosts form a pipeline too, so that each uploads the value once.
    const [firstOfLastHost] = [...Map.groupBy(ahead, ({ host }) => host).values()].at(-1) ?? []
    return firstOfLastHost ?? this.#chain[0]!
  }

  /** The members that arrived earlier. Reading only from these rules out cycles among leaves. */
  #before(member: Member): Member[] {
    const all = [...this.#members.values()]
    return all.slice(0, all.indexOf(member))
  }
}

/** In bytes per ms. */
function averageRate({ joined, reportedMs, receivedBytes }: Member): number {
  return (receivedBytes - joined.receivedBytes) / Math.max(1, reportedMs - joined.atMs)
}
