import { createHash } from 'node:crypto'
import { below, type Random } from '../../../src/base/index.ts'
import type { Mesh } from '../../../src/node/index.ts'
import { gatherBytes } from '../file-bytes.ts'

const PIECE_BYTES = 64 * 1024

/** Acknowledged files and their expected content. */
export class KnownFiles {
  readonly #hashes = new Map<string, string>()
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
  }

  get paths(): string[] {
    return [...this.#hashes.keys()]
  }

  /** Writes random bytes, and records the file once the write is acknowledged. */
  async put(
    mesh: Mesh,
    path: string,
    sizeBytes: number,
    options: { partitionBytes?: number; pause?: () => Promise<void> } = {},
  ): Promise<void> {
    const { pause, ...rest } = options
    const bytes = this.#bytes(sizeBytes)
    await mesh.fs.put(path, inPieces(bytes, pause), { format: 'binary', parents: true, ...rest })
    this.#hashes.set(path, hashOf(bytes))
  }

  /** Whether the file still has the content that was written. */
  async isIntact(mesh: Mesh, path: string): Promise<boolean> {
    return hashOf(await gatherBytes(mesh.fs.get(path))) === this.#hashes.get(path)
  }

  /** @throws if a file is unreadable or has the wrong content. */
  async check(mesh: Mesh, paths: readonly string[] = this.paths): Promise<void> {
    for (const path of paths) {
      if (!(await this.isIntact(mesh, path))) throw new Error(`${path} reads as what was never written`)
    }
  }

  /** Random content, so that all files differ. */
  #bytes(sizeBytes: number): Buffer {
    const bytes = Buffer.alloc(sizeBytes + 4)
    for (let at = 0; at < sizeBytes; at += 4) bytes.writeUInt32LE(below(this.#random, 2 ** 32), at)
    return bytes.subarray(0, sizeBytes)
  }
}

async function* inPieces(bytes: Buffer, pause?: () => Promise<void>): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    yield bytes.subarray(at, at + PIECE_BYTES)
    await pause?.()
  }
}

function hashOf(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex')
}
