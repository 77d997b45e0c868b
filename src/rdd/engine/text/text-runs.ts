import { encodeTextPairs, textPairBatches, TextSlices, type TextPairs } from '../../../rows/index.ts'
import type { SpillFile } from '../../plan/task.ts'
import type { MemoryReservation } from '../../task/task-memory.ts'
import { SpilledChunks } from '../../task/task-spill.ts'

/** The limits of one write or read. The merge holds one such piece of each run in memory. */
const PIECE_ROWS = 4096
const PIECE_BYTES = 256 * 1024

/** Receives the next row, which is at index `row` of `from`. */
export type Take = (from: TextPairs, row: number) => void
/** Passes all rows of a run to `take`, in order. */
export type Rows = (take: Take) => void

/** Spills one sorted run. */
function writeRun(file: SpillFile, memory: MemoryReservation, rows: Rows): SpilledChunks {
  const run = new SpilledChunks(memory.spill, file)
  const piece = new TextSlices()
  const write = (): void => {
    if (piece.count === 0) return
    const bytes = encodeTextPairs(piece.pairs())
    run.append(bytes, piece.count)
    memory.free(bytes)
    piece.clear()
  }
  rows((from, row) => {
    piece.append(from, row)
    if (piece.count === PIECE_ROWS || piece.sizeBytes >= PIECE_BYTES) write()
  })
  write()
  return run
}

/** Yields the rows piece by piece. A piece is valid until the next is requested. */
function* readRun(run: SpilledChunks, memory: MemoryReservation): Generator<TextPairs, void, undefined> {
  for (const bytes of run) {
    for (const batch of textPairBatches(bytes)) if ('texts' in batch) yield batch.texts
    memory.free(bytes)
  }
}

/** The counterpart of `SortedRuns` for `TextSort`: spills and stably merges runs without decoding their text. */
export class TextRuns {
  readonly #memory: MemoryReservation
  readonly #sign: 1 | -1
  #file: SpillFile | undefined
  #runs: SpilledChunks[] = []

  constructor(memory: MemoryReservation, ascending: boolean) {
    this.#memory = memory
    this.#sign = ascending ? 1 : -1
  }

  add(rows: Rows): void {
    this.#file ??= this.#memory.spill.open()
    this.#runs.push(writeRun(this.#file, this.#memory, rows))
  }

  /** Yields all rows, run by run. */
  *pieces(): Generator<TextPairs, void, undefined> {
    for (const run of this.#runs) yield* readRun(run, this.#memory)
  }

  /** Starts the merge of all runs. @param skipped The length of the common prefix of all keys. */
  merge(skipped: number, fanIn: number): TextMerge {
    while (this.#runs.length > fanIn) this.#mergePass(skipped, fanIn)
    return new TextMerge(
      this.#runs.map(run => readRun(run, this.#memory)),
      skipped,
      this.#sign,
    )
  }

  /** Merges neighbouring runs into one, so that equal rows stay in order. */
  #mergePass(skipped: number, fanIn: number): void {
    const before = this.#runs
    const file = this.#file
    this.#runs = []
    this.#file = undefined
    for (let at = 0; at < before.length; at += fanIn) {
      const some = before.slice(at, at + fanIn).map(run => readRun(run, this.#memory))
      const merge = new TextMerge(some, skipped, this.#sign)
      this.add(take => merge.take(Number.MAX_SAFE_INTEGER, take))
    }
    if (file !== undefined) this.#memory.spill.close(file)
  }

  close(): void {
    if (this.#file !== undefined) this.#memory.spill.close(this.#file)
    this.#file = undefined
  }
}

/** The merge's position in one run. */
interface Cursor {
  pieces: Iterator<TextPairs>
  piece: TextPairs
  row: number
}

const PREFIX_BYTES = 6
/** A sentinel that sorts after all keys, in either direction. */
const ENDED = Number.POSITIVE_INFINITY

/** A k-way merge with a loser tree. Each row costs one comparison per level, of six-byte key prefixes as numbers. */
export class TextMerge {
  readonly #cursors: Cursor[] = []
  readonly #prefixes: Float64Array
  /** Index 0 holds the winning run, and every other node the run that lost there. */
  readonly #tree: Int32Array
  readonly #skipped: number
  readonly #sign: number

  constructor(runs: readonly Iterable<TextPairs>[], skipped: number, sign: 1 | -1) {
    this.#skipped = skipped
    this.#sign = sign
    this.#prefixes = new Float64Array(runs.length).fill(ENDED)
    for (const [index, run] of runs.entries()) {
      const cursor: Cursor = { pieces: run[Symbol.iterator](), piece: NOTHING, row: 0 }
      this.#cursors.push(cursor)
      this.#nextPiece(index, cursor)
    }
    this.#tree = new Int32Array(Math.max(1, runs.length)).fill(-1)
    for (let index = runs.length - 1; index >= 0; index--) this.#play(index)
  }

  /** Passes up to `rowsMax` rows to `take`. @returns their number, 0 at the end */
  take(rowsMax: number, take: Take): number {
    let taken = 0
    while (taken < rowsMax && this.#cursors.length > 0) {
      const winner = this.#tree[0]!
      if (this.#prefixes[winner] === ENDED) break
      const cursor = this.#cursors[winner]!
      take(cursor.piece, cursor.row)
      taken++
      if (++cursor.row < cursor.piece.count) this.#prefixes[winner] = this.#prefixOf(cursor)
      else this.#nextPiece(winner, cursor)
      this.#play(winner)
    }
    return taken
  }

  #nextPiece(index: number, cursor: Cursor): void {
    const { done, value } = cursor.pieces.next()
    cursor.piece = done === true ? NOTHING : value
    cursor.row = 0
    this.#prefixes[index] = done === true ? ENDED : this.#prefixOf(cursor)
  }

  /** Plays a run from its leaf up to the root: the winner goes on, the loser stays. */
  #play(index: number): void {
    const tree = this.#tree
    let winner = index
    for (let place = (index + this.#cursors.length) >> 1; place > 0; place >>= 1) {
      const other = tree[place]!
      if (other < 0) {
        // The tree is being built, and the opponent has not arrived yet.
        tree[place] = winner
        return
      }
      if (!this.#isBefore(other, winner)) continue
      tree[place] = winner
      winner = other
    }
    tree[0] = winner
  }

  #isBefore(left: number, right: number): boolean {
    const a = this.#prefixes[left]!
    const b = this.#prefixes[right]!
    if (a !== b) return a < b
    if (a === ENDED) return left < right
    const order = this.#sign * compareKeys(this.#cursors[left]!, this.#cursors[right]!)
    return order < 0 || (order === 0 && left < right)
  }

  #prefixOf({ piece, row }: Cursor): number {
    const { bytes: keys, ends } = piece.keys
    const end = ends[row]!
    let at = (row === 0 ? 0 : ends[row - 1]!) + this.#skipped
    let prefix = 0
    for (let i = 0; i < PREFIX_BYTES; i++, at++) prefix = prefix * 256 + (at < end ? keys[at]! : 0)
    return this.#sign * prefix
  }
}

const NO_TEXTS = { bytes: new Uint8Array(), view: new DataView(new ArrayBuffer()), ends: new Uint32Array() }
const NOTHING: TextPairs = { count: 0, keys: NO_TEXTS, values: NO_TEXTS, sizeBytes: 0 }

function compareKeys(left: Cursor, right: Cursor): number {
  return compareKeyBytes(left.piece, left.row, right.piece, right.row)
}

export function compareKeyBytes(left: TextPairs, i: number, right: TextPairs, j: number): number {
  const { bytes: a, ends } = left.keys
  const { bytes: b, ends: otherEnds } = right.keys
  let at = i === 0 ? 0 : ends[i - 1]!
  let other = j === 0 ? 0 : otherEnds[j - 1]!
  const end = ends[i]!
  const otherEnd = otherEnds[j]!
  for (; at < end && other < otherEnd; at++, other++) {
    if (a[at] !== b[other]) return a[at]! - b[other]!
  }
  return end - at - (otherEnd - other)
}
