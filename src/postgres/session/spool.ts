import { randomUUID } from 'node:crypto'
import { open, unlink, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { POSTGRES } from '../config.ts'

const READ_BYTES = 256 * 1024

/** Shared by all spools of a listener. */
export interface SpoolSpace {
  directory: string
  usedBytes: number
}

/**
 * Passes on the pieces of an answer. Once told to, it also fetches them ahead into a file, so that the query ends and frees
 * its slot while a cursor is idle.
 */
export class Spool {
  readonly #source: AsyncIterator<Uint8Array, void>
  readonly #space: SpoolSpace
  #file: FileHandle | undefined
  #writtenBytes = 0
  #readBytes = 0
  /** The transfer of one piece to the file. */
  #step: Promise<void> | undefined
  /** What follows the file's content, once the source has ended. */
  #end: { error?: unknown } | undefined

  constructor(source: AsyncIterator<Uint8Array, void>, space: SpoolSpace) {
    this.#source = source
    this.#space = space
  }

  /** Undefined at the end. */
  async next(): Promise<Uint8Array | undefined> {
    while (this.#readBytes === this.#writtenBytes && this.#step !== undefined) await this.#step
    const length = Math.min(this.#writtenBytes - this.#readBytes, READ_BYTES)
    if (length > 0) {
      const { buffer, bytesRead } = await this.#file!.read(
        Buffer.allocUnsafe(length),
        0,
        length,
        this.#readBytes,
      )
      this.#readBytes += bytesRead
      return buffer.subarray(0, bytesRead)
    }
    if (this.#end?.error !== undefined) throw this.#end.error
    return (await this.#source.next()).value ?? undefined
  }

  /** Goes on until the source ends or the space is used up. No call of `next` may be pending. */
  fetchAhead(): void {
    const hasSpace =
      this.#writtenBytes < POSTGRES.cursorSpoolBytes && this.#space.usedBytes < POSTGRES.spoolBytes
    if (this.#step !== undefined || this.#end !== undefined || !hasSpace) return
    this.#step = this.#store()
      .catch((error: unknown) => void (this.#end = { error }))
      .then(() => {
        this.#step = undefined
        this.fetchAhead()
      })
  }

  /** Resolves when `fetchAhead` has stopped. */
  async settled(): Promise<void> {
    while (this.#step !== undefined) await this.#step
  }

  /** The source must have been cancelled. */
  async close(): Promise<void> {
    this.#end ??= {}
    await this.#step
    this.#space.usedBytes -= this.#writtenBytes
    this.#writtenBytes = this.#readBytes = 0
    await this.#file?.close().catch(() => {})
  }

  async #store(): Promise<void> {
    const next = await this.#source.next()
    if (next.done === true) return void (this.#end = {})
    if (this.#file === undefined) {
      const path = join(this.#space.directory, `cursor-${randomUUID()}`)
      this.#file = await open(path, 'ax+', 0o600)
      // The system then frees it, even if the peer is killed.
      await unlink(path)
    }
    await this.#file.appendFile(next.value)
    this.#writtenBytes += next.value.length
    this.#space.usedBytes += next.value.length
  }
}
