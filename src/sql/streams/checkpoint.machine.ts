import { invariant } from '../../base/errors.ts'
import type { CheckpointHead, CheckpointRecord, ProcessedFile, Step } from './checkpoint-record.ts'
import type { Progress } from './source.ts'

/** A chain of this many records is compacted. */
const CHAIN_MAX = 32

/** A record of the chain. */
interface Link {
  sequence: number
  files: readonly ProcessedFile[]
}

/** A checkpoint as its records describe it. It decides what the next record holds, and does no I/O. */
export class CheckpointState implements Progress {
  readonly files = new Map<string, ProcessedFile>()
  #head: CheckpointHead
  #chain: Link[] = []

  constructor(head: CheckpointHead) {
    this.#head = head
  }

  get head(): CheckpointHead {
    return this.#head
  }

  /** The number of the latest record; 0 before the first. */
  get sequence(): number {
    return this.#chain.at(-1)?.sequence ?? 0
  }

  /** False for a record that a later one has replaced. */
  needs(sequence: number): boolean {
    return this.#chain.some(link => link.sequence === sequence)
  }

  /** Takes a record that is stored. */
  apply(sequence: number, { after, head, files }: CheckpointRecord): void {
    this.#chain = [...this.#chain.filter(link => link.sequence <= after), { sequence, files }]
    this.#head = head
    for (const file of files) this.files.set(file.path, file)
  }

  /** The record that changes the head, and adds files. Now and then it also replaces the end of the chain. */
  next(change: Partial<CheckpointHead>, added: readonly ProcessedFile[] = []): CheckpointRecord {
    const from = this.#chain.length < CHAIN_MAX ? this.#chain.length : this.#compactFrom()
    const files = [...this.#chain.slice(from).flatMap(link => link.files), ...added]
    return {
      after: this.#chain[from - 1]?.sequence ?? 0,
      head: { ...this.#head, ...change },
      files: [...new Map(files.map(file => [file.path, file])).values()],
    }
  }

  /** The record that finishes a step. @param written The tables that its batch has written. */
  done(step: Step, written: ReadonlySet<string>, nowMs: number): CheckpointRecord {
    const { batch, tables, position } = this.#head
    const finished = {
      batch: batch + 1,
      doneMs: nowMs,
      unfinished: undefined,
      tables: tables.map(table => (written.has(table.path) ? { ...table, batch } : table)),
    }
    const moved = { position: step.position ?? position, remaining: step.remaining }
    return this.next({ ...moved, ...(step.isBatch && finished) }, step.files)
  }

  assertInvariants(): void {
    const stored = new Map(this.#chain.flatMap(link => link.files).map(file => [file.path, file]))
    invariant(this.#chain.length <= CHAIN_MAX, 'the chain is bounded')
    invariant(
      stored.size === this.files.size && stored.values().every(file => this.files.get(file.path) === file),
      'the chain holds the latest version of every processed file',
    )
  }

  /**
   * The first record that is no larger than all later ones together. A record thus doubles whenever it is rewritten,
   * so each file is written a logarithmic number of times.
   */
  #compactFrom(): number {
    const sizes = this.#chain.map(link => link.files.length + 1)
    let later = sizes.reduce((sum, size) => sum + size)
    return sizes.findIndex(size => size <= (later -= size))
  }
}
