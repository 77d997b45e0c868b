import type { CachedDataset, JobSpec, CacheChange, CacheReport, Plan } from '../../../rdd/index.ts'

interface PlannedJob {
  plan: Plan
  spec: JobSpec
}

interface Replica {
  session: string
  memoryBytes: number
  diskBytes: number
}

/** The cached partitions of one RDD, and the session that owns them. */
export interface CachedRdd extends CacheReport {
  session: string
  label: string
}

type Description = Pick<CachedDataset, 'label' | 'callSite' | 'partitionsTotal'>

/**
 * Tracks for `JobLeader` which executors have cached which partitions, by the fingerprint (plan hash) of their RDD.
 * Tasks are placed by it, so a stale entry costs only time. It also finds the shuffles to drop before their session ends.
 */
export class CacheTracker {
  /** Fingerprint → partition → peer. */
  readonly #replicas = new Map<string, Map<number, Map<string, Replica>>>()
  /** Fingerprint → the user-facing description of the RDD. */
  readonly #labels = new Map<string, Description>()
  /**
   * Shuffle key → time of last use, least recently used first. It has the shuffles of SQL queries and of unreachable
   * RDDs, with which a notebook or a stream would fill the disks. Others last as long as their session.
   */
  readonly #expiring = new Map<string, number>()

  /** Records the labels of the job's cached RDDs, and the use of its shuffles. */
  jobStarted({ plan, spec }: PlannedJob, nowMs: number): void {
    for (const { cached, fingerprint, label, name, at, partitions } of plan.nodes) {
      if (!cached) continue
      const details = {
        partitionsTotal: partitions,
        ...(at !== undefined && { callSite: at.slice(0, LABEL_CHARS_MAX) }),
      }
      this.describe(fingerprint, name === undefined ? label : `${name} (${label})`, details)
    }
    for (const { root, sink } of spec.stages) {
      if (sink.kind !== 'shuffle') continue
      const { key } = spec.shuffles[sink.node]!
      // A new RDD may have the fingerprint of an unreachable one.
      this.#expiring.delete(key)
      if (plan.nodes[root]?.op === 'fragment') this.expireShuffle(key, nowMs)
    }
  }

  /** Has the shuffle dropped once it has been idle from now on for long enough. */
  expireShuffle(key: string, nowMs: number): void {
    this.#expiring.delete(key)
    this.#expiring.set(key, nowMs)
  }

  /** Removes and returns the keys of idle shuffles, as many as fit in one message. */
  takeIdleShuffles(running: Iterable<PlannedJob>, nowMs: number): string[] {
    for (const { spec } of running) {
      for (const { key } of Object.values(spec.shuffles))
        if (this.#expiring.has(key)) this.expireShuffle(key, nowMs)
    }
    const idle: string[] = []
    for (const [key, usedMs] of this.#expiring) {
      if (nowMs - usedMs < SHUFFLE_IDLE_MS || idle.length === IDLE_SHUFFLES_MAX) break
      idle.push(key)
      this.#expiring.delete(key)
    }
    return idle
  }

  describe(fingerprint: string, label: string, details: Omit<Description, 'label'> = {}): void {
    if (this.#labels.size >= LABELS_MAX && !this.#labels.has(fingerprint)) this.#dropIdleLabels()
    this.#labels.set(fingerprint, { label, ...details })
  }

  change(peer: string, { fingerprint, partition, isGone, ...replica }: CacheChange): void {
    if (isGone) {
      this.#remove(fingerprint, partition, peer)
      return
    }
    let partitions = this.#replicas.get(fingerprint)
    if (partitions === undefined) this.#replicas.set(fingerprint, (partitions = new Map()))
    let peers = partitions.get(partition)
    if (peers === undefined) partitions.set(partition, (peers = new Map()))
    peers.set(peer, replica)
  }

  peers(fingerprint: string, partition: number): string[] {
    return [...(this.#replicas.get(fingerprint)?.get(partition)?.keys() ?? [])]
  }

  /** The sessions that have a cached partition on the peer. */
  sessionsOn(peer: string): Set<string> {
    const partitions = this.#replicas.values().flatMap(each => each.values())
    return new Set(partitions.flatMap(peers => (peers.has(peer) ? [peers.get(peer)!.session] : [])))
  }

  /** @param fingerprints of the RDDs to list. @default all that have a cached partition */
  list(fingerprints: readonly string[] = [...this.#replicas.keys()]): CachedRdd[] {
    return fingerprints.flatMap(fingerprint => {
      const partitions = this.#replicas.get(fingerprint)
      if (partitions === undefined) return []
      const label = this.#labels.get(fingerprint)?.label ?? ''
      const listing = {
        fingerprint,
        session: '',
        label,
        partitions: partitions.size,
        copies: 0,
        memoryBytes: 0,
        diskBytes: 0,
      }
      for (const peers of partitions.values()) {
        for (const { session, memoryBytes, diskBytes } of peers.values()) {
          listing.session = session
          listing.copies += 1
          listing.memoryBytes += memoryBytes
          listing.diskBytes += diskBytes
        }
      }
      return [listing]
    })
  }

  /** The largest cached RDDs, each with the peers that hold most of it: as many as fit in one message. */
  overview(): CachedDataset[] {
    return largest(this.list(), LISTED_MAX).map(rdd => {
      const peers = new Map<string, NonNullable<CachedDataset['peers']>[number]>()
      for (const replicas of this.#replicas.get(rdd.fingerprint)?.values() ?? []) {
        for (const [peerId, { memoryBytes, diskBytes }] of replicas) {
          const sum = peers.get(peerId) ?? { peerId, partitions: 0, memoryBytes: 0, diskBytes: 0 }
          peers.set(peerId, sum)
          sum.partitions += 1
          sum.memoryBytes += memoryBytes
          sum.diskBytes += diskBytes
        }
      }
      const label = rdd.label.slice(0, LABEL_CHARS_MAX)
      return {
        ...rdd,
        ...this.#labels.get(rdd.fingerprint),
        label,
        peers: largest([...peers.values()], LISTED_PEERS_MAX),
      }
    })
  }

  dropFingerprint(fingerprint: string): void {
    this.#replicas.delete(fingerprint)
    this.#labels.delete(fingerprint)
  }

  dropSession(session: string): void {
    this.#dropWhere(replica => replica.session === session)
    for (const key of this.#expiring.keys()) if (key.startsWith(`${session}/`)) this.#expiring.delete(key)
  }

  dropPeer(peer: string): void {
    this.#dropWhere((_copy, at) => at === peer)
  }

  #dropWhere(matches: (replica: Replica, peer: string) => boolean): void {
    for (const [fingerprint, partitions] of this.#replicas) {
      for (const [partition, peers] of partitions) {
        for (const [peer, replica] of peers)
          if (matches(replica, peer)) this.#remove(fingerprint, partition, peer)
      }
    }
  }

  #remove(fingerprint: string, partition: number, peer: string): void {
    const partitions = this.#replicas.get(fingerprint)
    const peers = partitions?.get(partition)
    if (partitions === undefined || peers?.delete(peer) !== true) return
    if (peers.size === 0) partitions.delete(partition)
    if (partitions.size > 0) return
    this.#replicas.delete(fingerprint)
    this.#labels.delete(fingerprint)
  }

  /** Drops the labels of RDDs that have no cached partition. */
  #dropIdleLabels(): void {
    for (const fingerprint of this.#labels.keys())
      if (!this.#replicas.has(fingerprint)) this.#labels.delete(fingerprint)
  }
}

function largest<Sized extends Omit<Replica, 'session'>>(all: Sized[], count: number): Sized[] {
  return all.sort((a, b) => b.memoryBytes + b.diskBytes - a.memoryBytes - a.diskBytes).slice(0, count)
}

const LISTED_MAX = 100
const LISTED_PEERS_MAX = 50
const LABEL_CHARS_MAX = 200
/** Above this many labels, those of RDDs without cached partitions are dropped. */
const LABELS_MAX = 1_000
/** Long enough to look at a result and then save it. After that, the query runs again. */
const SHUFFLE_IDLE_MS = 600_000
const IDLE_SHUFFLES_MAX = 100
