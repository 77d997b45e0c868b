import { DraftWriter, type DraftAppend, type DraftPlace } from '../../../../dht/worker.ts'
import { decodeSinkChunks, encodeSinkChunks, type SinkChunk } from '../../../../rdd/worker.ts'
import type { PartChunk } from '../worker-protocol.ts'

/** Smaller files go to the peer as bytes: writing blocks here costs more, and the peer batches small named files. */
const HELD_BYTES_MAX = 2 ** 20

export interface PartWriterPorts {
  /** The bytes are encoded `SinkChunk`s. */
  isNamed: boolean
  /** Disk space that drafts must leave free. */
  reserveBytes: number
  /** Undefined when the peer stores no blocks. */
  openDrafts(): Promise<DraftPlace | undefined>
  /** Takes ownership of the bytes. Resolves when more may be sent. */
  send(chunk: PartChunk): Promise<void>
}

/**
 * Writes what a task saves, inside its worker. A large file goes straight to drafts (block files on the peer's disk,
 * which the peer replicates and adopts), so its bytes are not copied through messages. Small files, and whatever the
 * disk refuses, are sent to the peer.
 */
export class PartWriter {
  readonly #ports: PartWriterPorts
  /** Undefined until a file is large; null when there is no disk for drafts. */
  #drafts: DraftWriter | undefined | null
  /** The beginning of the current file, until it is known to be large. */
  #held: Uint8Array[] | undefined = []
  #heldBytes = 0
  /** To be sent, in order. Neighbouring chunks with bytes share a message. */
  #outbox: (SinkChunk[] | DraftAppend)[] = []

  constructor(ports: PartWriterPorts) {
    this.#ports = ports
  }

  /** The caller may reuse the bytes afterwards. */
  async write(written: Uint8Array): Promise<void> {
    for (const chunk of this.#ports.isNamed ? decodeSinkChunks(written) : [written]) {
      if (!(chunk instanceof Uint8Array)) {
        this.#endFile()
        this.#queue(chunk)
      } else if (this.#held === undefined) {
        this.#pass(chunk)
      } else if (this.#heldBytes + chunk.length <= HELD_BYTES_MAX) {
        this.#held.push(new Uint8Array(chunk))
        this.#heldBytes += chunk.length
      } else {
        if (this.#drafts === undefined) await this.#openDrafts()
        for (const bytes of [...this.#held, chunk]) this.#pass(bytes)
        this.#held = undefined
      }
    }
    if (this.#outbox.length > 0) await this.#flush()
  }

  async end(): Promise<void> {
    this.#endFile()
    await this.#flush()
  }

  close(): void {
    this.#drafts?.close()
    this.#drafts = null
  }

  async #openDrafts(): Promise<void> {
    const place = await this.#ports.openDrafts()
    this.#drafts =
      place === undefined
        ? null
        : new DraftWriter(place, this.#ports.reserveBytes, append => this.#outbox.push(append))
  }

  #pass(bytes: Uint8Array): void {
    const refused = this.#drafts instanceof DraftWriter ? this.#drafts.write(bytes) : bytes
    if (refused === undefined) return
    this.#drafts = null
    this.#queue(refused)
  }

  #endFile(): void {
    if (this.#held === undefined) this.#drafts?.endFile()
    for (const bytes of this.#held ?? []) this.#queue(bytes)
    this.#held = []
    this.#heldBytes = 0
  }

  #queue(chunk: SinkChunk): void {
    const last = this.#outbox.at(-1)
    if (Array.isArray(last)) last.push(chunk)
    else this.#outbox.push([chunk])
  }

  async #flush(): Promise<void> {
    for (const entry of this.#outbox.splice(0))
      await this.#ports.send(Array.isArray(entry) ? this.#joined(entry) : entry)
  }

  #joined(chunks: readonly SinkChunk[]): Uint8Array {
    if (this.#ports.isNamed) return encodeSinkChunks(chunks)
    return Buffer.concat(chunks.filter(chunk => chunk instanceof Uint8Array))
  }
}
