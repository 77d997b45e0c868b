import type { z } from 'zod'
import { messageOf } from '../../base/caught-value.ts'
import { hasCode, sleep, type BlockId, type PeerId, inParallel } from '../../base/index.ts'
import type { BlockHealth } from '../health/block-health.ts'
import { livePermanentPeers, type FileServicePorts } from '../file-ports.ts'
import {
  fileCheck,
  fileVerify,
  VERIFY_MAX,
  type CheckedBlock,
  type CheckedFile,
  type VerifiedBlock,
} from '../messages/file-messages.ts'
import { PAGE_MAX } from '../messages/message-fields.ts'
import type { BlockStatus } from '../namespace-types.ts'
import type { NamespaceView } from '../namespace/namespace-view.ts'
import { handleRead } from './handlers.ts'
import type { FileEntry } from '../messages/namespace-messages.ts'

/** Blocks checked per page, which bounds the time on the event loop and the size of the reply. */
const BLOCKS_MAX = 4_000
/** Blocks per page when they are listed: with 16 holders of 150 bytes each, they still fit a message head. */
const LISTED_BLOCKS_MAX = 400
/** Concurrent verifications across all holders; no more than a single holder accepts. */
const VERIFY_PARALLEL = 4
/** Retry delay and count for a BUSY holder: half a minute in total. */
const BUSY_WAIT_MS = 250
const BUSY_TRIES = 120
/** How long health reports are reused across pages. Short, so that a peer that has just died is not counted. */
const REPORTS_TTL_MS = 500

/** The live peers' reports on their replicas. */
interface HealthReports {
  atMs: number
  tookMs: number
  /** The state of each peer's damaged replicas. */
  damaged: ReadonlyMap<PeerId, ReadonlyMap<BlockId, 'corrupt' | 'missing'>>
  /** Peers that did not answer: busy, or dead but not yet detected. */
  unheard: ReadonlySet<PeerId>
}

/** Serves `fsck` (replica counts) and `verify` (replica contents), a page at a time. */
export class FileChecker {
  readonly #ports: FileServicePorts
  readonly #health: BlockHealth
  #reports: HealthReports | undefined

  constructor(ports: FileServicePorts, health: BlockHealth) {
    this.#ports = ports
    this.#health = health
  }

  register(): void {
    handleRead(this.#ports, fileCheck, async (_, { head, signal }) => {
      const isFirstPage = head.startAfter === undefined && head.startBlock === undefined
      const reports = this.#cachedReports(isFirstPage) ?? (await this.#fetchReports(signal))
      return { ...this.#page(head, reports), unheard: [...reports.unheard] }
    })
    handleRead(this.#ports, fileVerify, async (namespace, { head, signal }) => {
      const { path, startAt = 0, limit = VERIFY_MAX } = head
      const blocks = namespace.blocksOf(path)
      const page = blocks.slice(startAt, startAt + limit)
      return {
        partitions: blocks.length,
        blocks: await this.#verify(page, signal),
        more: startAt + page.length < blocks.length,
      }
    })
  }

  #page(
    head: z.infer<typeof fileCheck.request>,
    reports: HealthReports,
  ): { files: CheckedFile[]; more: boolean; next?: string } {
    const { path, startAfter, startBlock = 0, filesMax = PAGE_MAX } = head
    const blocksMax = head.blocks === true ? LISTED_BLOCKS_MAX : BLOCKS_MAX
    const namespace = this.#ports.namespace()
    const livePeers = livePermanentPeers(this.#ports).length
    const files: CheckedFile[] = []
    let blocksSeen = 0
    let next = startAfter
    for (const file of filesUnder(namespace, path, startAfter)) {
      if (files.length >= filesMax || blocksSeen >= blocksMax)
        return { files, more: true, ...(next !== undefined && { next }) }
      next = file.path
      if (file.type === 'directory') {
        blocksSeen++
        continue
      }
      const blocks = namespace.blocksOf(file.path)
      const listedMax = Math.max(1, LISTED_BLOCKS_MAX - blocksSeen)
      blocksSeen += blocks.length + 1
      const checked = this.#checked(file, blocks, reports, livePeers)
      if (head.blocks !== true) delete checked.blocks
      else checked.blocks = checked.blocks?.slice(startBlock, startBlock + listedMax)
      files.push(checked)
    }
    return { files, more: false }
  }

  #checked(
    file: FileEntry,
    blocks: readonly BlockStatus[],
    reports: HealthReports,
    livePeers: number,
  ): CheckedFile {
    const checked = blocks.map(block => this.#checkedBlock(block, reports))
    let underReplicated = 0
    let missing = 0
    let short = 0
    let corrupt = 0
    let inDoubt = 0
    for (const { holders, wanted } of checked) {
      const good = holders.filter(({ state }) => state === 'good').length
      corrupt += holders.filter(({ state }) => state === 'corrupt').length
      inDoubt += holders.filter(holder => holder.inDoubt).length
      if (good === 0) missing++
      else if (good < Math.min(wanted, livePeers)) underReplicated++
      else if (good < wanted) short++
    }
    const { path, sizeBytes, replication = 0 } = file
    return {
      path,
      sizeBytes,
      replication,
      partitions: blocks.length,
      underReplicated,
      missing,
      short,
      corrupt,
      inDoubt,
      blocks: checked,
    }
  }

  #checkedBlock(
    { blockId, index, sizeBytes, holders, replication }: BlockStatus,
    { damaged, unheard }: HealthReports,
  ): CheckedBlock {
    return {
      index,
      blockId,
      bytes: sizeBytes,
      wanted: replication,
      holders: holders.map(peer => {
        const named = { peer, name: this.#ports.nameOf(peer) }
        if (!this.#ports.isAlive(peer)) return { ...named, state: 'dead' }
        if (unheard.has(peer)) return { ...named, state: 'dead', inDoubt: true }
        return { ...named, state: damaged.get(peer)?.get(blockId) ?? 'good' }
      }),
    }
  }

  /** A new check polls the holders again, unless an unresponsive one has just delayed the previous check. */
  #cachedReports(isFirstPage: boolean): HealthReports | undefined {
    const reports = this.#reports
    if (reports === undefined || this.#ports.clock.nowMs() - reports.atMs >= REPORTS_TTL_MS) return undefined
    const wasHeldUp = reports.unheard.size > 0 && reports.tookMs >= REPORTS_TTL_MS
    return isFirstPage && !wasHeldUp ? undefined : reports
  }

  async #fetchReports(signal: AbortSignal): Promise<HealthReports> {
    const { clock } = this.#ports
    const askedMs = clock.nowMs()
    const { peers } = await this.#health.ofMesh(signal)
    this.#reports = {
      // Stamped on arrival, so that reports delayed by an unresponsive peer still serve the next pages.
      atMs: clock.nowMs(),
      tookMs: clock.nowMs() - askedMs,
      damaged: new Map(
        peers.map(({ peer, health }) => [
          peer,
          new Map(health?.damaged.map(({ blockId, state }) => [blockId, state])),
        ]),
      ),
      unheard: new Set(peers.filter(({ health }) => health === undefined).map(({ peer }) => peer)),
    }
    return this.#reports
  }

  async #verify(blocks: readonly BlockStatus[], signal: AbortSignal): Promise<VerifiedBlock[]> {
    const verified = blocks.map(({ index, blockId, sizeBytes }): VerifiedBlock => ({
      index,
      blockId,
      bytes: sizeBytes,
      replicas: [],
    }))
    const tasks = blocks.flatMap((block, at) =>
      block.holders.map(peer => async () => {
        verified[at]!.replicas.push(await this.#verdict(peer, block, signal))
      }),
    )
    await inParallel(tasks, VERIFY_PARALLEL, undefined, task => task())
    return verified
  }

  async #verdict(
    peer: PeerId,
    block: BlockStatus,
    signal: AbortSignal,
  ): Promise<VerifiedBlock['replicas'][number]> {
    const named = { peer, name: this.#ports.nameOf(peer) }
    if (!this.#ports.isAlive(peer))
      return { ...named, found: 'unknown', now: 'unknown', reason: 'it is dead' }
    try {
      for (let tries = 1; ; tries++) {
        const verdict = await this.#health.ask(peer, block, signal).catch((error: unknown) => {
          if (hasCode(error, 'BUSY') && tries < BUSY_TRIES) return undefined
          throw error
        })
        if (verdict !== undefined) return { ...named, ...verdict }
        await sleep(BUSY_WAIT_MS, { signal })
      }
    } catch (error) {
      signal.throwIfAborted()
      const reason = messageOf(error)
      return { ...named, found: 'unknown', now: 'unknown', reason }
    }
  }
}

/** Walks the tree under a path in post-order, sorted by name. Resumes after the path `after`, which need not exist. */
export function* filesUnder(
  namespace: NamespaceView,
  path: string,
  after?: string,
): Generator<FileEntry, void> {
  const root = namespace.stat(path)
  if (root.type === 'file') {
    if (after === undefined) yield root
    return
  }
  const prefix = root.path === '/' ? '/' : `${root.path}/`
  const [first, ...rest] = after?.startsWith(prefix) === true ? after.slice(prefix.length).split('/') : []
  if (first !== undefined && rest.length > 0 && namespace.exists(prefix + first)) {
    yield* filesUnder(namespace, prefix + first, after)
  }
  let startAfter = first
  for (;;) {
    const entries = namespace.list(root.path, {
      limit: PAGE_MAX,
      ...(startAfter !== undefined && { startAfter }),
    })
    for (const entry of entries) {
      if (entry.type === 'file') yield entry
      else {
        yield* filesUnder(namespace, entry.path)
        yield entry
      }
    }
    if (entries.length < PAGE_MAX) return
    startAfter = entries.at(-1)!.name
  }
}
