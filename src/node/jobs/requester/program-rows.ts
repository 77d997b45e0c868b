import { bodyOf } from '../../../base/index.ts'
import {
  isMovable,
  oversizedNodes,
  parseProgramBlock,
  programBlockId,
  programRowsId,
  refOf,
  ROWS,
  type ParallelizeNode,
  type Plan,
  type Slice,
} from '../../../rdd/client.ts'
import { rowsGone, type RowChunkId } from '../../broadcast/messages.ts'

/** The data of one `parallelize`, shared by all RDDs with equal data. Each slice is one encoded partition. */
interface Rows {
  /** Empty while no job runs, so that only the RDD keeps its data alive. */
  slices: readonly Slice[]
  jobs: number
  /** RDDs with these rows that have not been collected as garbage. */
  owners: number
  /** Partition → the peer that read it last. */
  readers: Map<number, string>
}

/**
 * Serves the data of `parallelize` from the program's memory when it is too large for a plan. `JobClient` replaces it
 * with block ids, which peers read while the job runs. They drop their copies once the RDD is garbage-collected.
 */
export class ProgramRows {
  readonly #session: string
  readonly #release: (rowsId: string) => void
  readonly #rows = new Map<string, Rows>()
  /** One slice per RDD, whose garbage collection signals that of the RDD. */
  readonly #owners = new WeakSet<Uint8Array>()
  readonly #collected = new FinalizationRegistry<string>(rowsId => this.#update(rowsId, { owners: -1 }))

  /** @param release Makes the peers drop their copies. */
  constructor(session: string, release: (rowsId: string) => void) {
    this.#session = session
    this.#release = release
  }

  /** The plan as the leader gets it. Its rows are served until the result is disposed of. */
  offer(plan: Plan, isOneMachine = false): { plan: Plan } & Disposable {
    const oversized = oversizedNodes(plan, isOneMachine ? ROWS.oneMachineBytes : undefined)
    const sent = new Map<unknown, ParallelizeNode>(oversized.map(node => [node, this.#offered(node)]))
    return {
      plan: { ...plan, nodes: plan.nodes.map(node => sent.get(node) ?? node) },
      [Symbol.dispose]: () => {
        for (const { fingerprint } of sent.values())
          this.#update(programRowsId(this.#session, fingerprint), { jobs: -1 })
      },
    }
  }

  /** @throws NOT_FOUND when no running job has these rows */
  read(
    ids: readonly RowChunkId[],
    reader: string,
  ): { head: { hashes: Uint8Array[] }; body: AsyncIterable<Uint8Array> } {
    const chunks = ids.map(({ blockId, piece }) => {
      const { rowsId, partition } = parseProgramBlock(blockId)
      const rows = this.#rows.get(rowsId)
      const slice = rows?.slices[partition]
      if (rows === undefined || !(slice instanceof Uint8Array)) throw rowsGone(blockId)
      rows.readers.set(partition, reader)
      return slice.subarray(piece * ROWS.pieceBytes, (piece + 1) * ROWS.pieceBytes)
    })
    const hashes = chunks.map(bytes => refOf('', bytes, ROWS.pieceBytes).chunks)
    return { head: { hashes }, body: bodyOf(...chunks) }
  }

  #offered(node: ParallelizeNode): ParallelizeNode {
    const rowsId = programRowsId(this.#session, node.fingerprint)
    const rows = this.#rows.get(rowsId) ?? {
      slices: [],
      jobs: 0,
      owners: 0,
      readers: new Map<number, string>(),
    }
    this.#rows.set(rowsId, rows)
    rows.slices = node.slices
    rows.jobs += 1
    const owner = node.slices.find(isMovable)!
    if (!this.#owners.has(owner)) {
      this.#owners.add(owner)
      this.#collected.register(owner, rowsId)
      rows.owners += 1
    }
    const slices = node.slices.map((slice, partition) =>
      isMovable(slice)
        ? [{ blockId: programBlockId(rowsId, partition, slice.byteLength), bytes: slice.byteLength }]
        : slice,
    )
    const holders: Record<string, number[]> = {}
    for (const [partition, peer] of rows.readers) (holders[peer] ??= []).push(partition)
    return { ...node, slices, holders }
  }

  #update(rowsId: string, { jobs = 0, owners = 0 }: { jobs?: number; owners?: number }): void {
    const rows = this.#rows.get(rowsId)!
    rows.jobs += jobs
    rows.owners += owners
    if (rows.jobs > 0) return
    rows.slices = []
    if (rows.owners > 0) return
    this.#rows.delete(rowsId)
    if (rows.readers.size > 0) this.#release(rowsId)
  }
}
