import { z } from 'zod'
import { invariant, type SubMachine, type WireError } from '../../base/index.ts'
import { readerSchema, type Reader, type ReadersCommand } from '../messages/reader-messages.ts'

/** It decides the outcome of log entries, so it never changes. */
export const READERS_MAX = 1_000

export type ReadersResult = { ok: true } | { ok: false; error: WireError }

/** The readers of `shoal reader add`. They are in the replicated log rather than in a file, which tokens could read. */
export class Readers implements SubMachine<ReadersCommand, ReadersResult> {
  #readers = new Map<string, Reader>()

  apply(command: ReadersCommand): ReadersResult {
    if (command.type !== 'remove-reader') return this.#add(command.reader)
    this.#readers.delete(command.name)
    return { ok: true }
  }

  find(name: string): Reader | undefined {
    return this.#readers.get(name)
  }

  /** False once it has been removed, even if a new reader has its name. */
  has({ name, verifier }: Reader): boolean {
    return this.find(name)?.verifier.storedKey === verifier.storedKey
  }

  /** Sorted by name. */
  all(): Reader[] {
    return [...this.#readers.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  /** Undefined without readers, so that the snapshot is then identical to that of older releases. */
  snapshot(): Reader[] | undefined {
    return this.#readers.size === 0 ? undefined : this.all()
  }

  restore(snapshot: unknown): void {
    const readers = z.array(readerSchema).parse(snapshot ?? [])
    this.#readers = new Map(readers.map(each => [each.name, each]))
  }

  assertInvariants(): void {
    invariant(this.#readers.size <= READERS_MAX, 'the number of readers is bounded')
    for (const [key, { name }] of this.#readers) invariant(key === name, 'a reader is under its name')
  }

  #add(reader: Reader): ReadersResult {
    const { name } = reader
    if (this.has(reader)) return { ok: true }
    if (this.#readers.has(name)) {
      const message = `the reader ${name} exists: to change its tables or password, run \`shoal reader remove ${name}\` first`
      return { ok: false, error: { code: 'ALREADY_EXISTS', message, details: { path: name } } }
    }
    if (this.#readers.size === READERS_MAX) {
      const message = `a mesh has at most ${READERS_MAX} readers`
      return { ok: false, error: { code: 'BUSY', message, details: { what: 'readers', limit: READERS_MAX } } }
    }
    this.#readers.set(name, reader)
    return { ok: true }
  }
}
