import { createHash } from 'node:crypto'
import { ShoalError } from '../../base/errors.ts'
import {
  packagesInBytes,
  PLAIN_VALUE,
  SharedHandle,
  type PackageDependency,
  type ShippedHandle,
} from '../../closure/index.ts'
import { BROADCAST } from './shared-config.ts'

/** A plan's reference to a broadcast. */
export interface BroadcastRef {
  /** Unique in the mesh, and never reused. */
  id: string
  sizeBytes: number
  /** SHA-256 of each piece, one after the other. */
  chunks: Uint8Array
  /** Absent in the plans that 0.2.0 stored, whose pieces have `BROADCAST.pieceBytesMax`. */
  pieceBytes?: number
}

/** The requester's copy of a broadcast. */
export interface BroadcastSource {
  ref: BroadcastRef
  /** Incremented by `unpersist()`, which drops only the copies of earlier generations. */
  generation: number
  bytes: Uint8Array
}

interface BroadcastOwner {
  /** Drops the copies up to this generation. */
  drop(ref: BroadcastRef, generation: number, destroyed: boolean): void
}

/**
 * A read-only value that each peer receives once, instead of with every closure; create one with `mesh.broadcast`.
 * Functions capture this handle and read its `value`. The value is serialized on creation, so tasks do not see later
 * changes.
 */
export class Broadcast<T> extends SharedHandle {
  /** Identifies the broadcast variable in the mesh. */
  readonly id: string
  /** The size of the serialized value. */
  readonly sizeBytes: number
  readonly #classes: readonly string[]
  readonly #owner: BroadcastOwner
  readonly #ref: BroadcastRef
  readonly #isPlain: boolean
  #functions: readonly Function[]
  #value: T | undefined
  #bytes: Uint8Array | undefined
  #generation = 0
  #isChanged = false

  /** Programs call `mesh.broadcast` instead. */
  constructor(options: {
    id: string
    value: T
    bytes: Uint8Array
    isPlain?: boolean
    functions?: readonly Function[]
    classes?: readonly string[]
    owner: BroadcastOwner
  }) {
    super()
    const { id, value, bytes, owner } = options
    this.id = id
    this.sizeBytes = bytes.byteLength
    this.#classes = options.classes ?? []
    this.#owner = owner
    this.#isPlain = options.isPlain ?? false
    this.#functions = options.functions ?? []
    this.#value = value
    this.#bytes = bytes
    this.#ref = refOf(id, bytes)
  }

  /**
   * The original value in the program, and the worker's own copy in a task. Treat it as read-only there.
   * @throws BROADCAST_DESTROYED after `destroy()`
   */
  get value(): T {
    this.#source()
    return this.#value as T
  }

  /** Drops the copies on all peers. A running or later job that needs the value fetches it again. */
  unpersist(): void {
    const { ref, generation } = this.#source()
    this.#generation += 1
    this.#owner.drop(ref, generation, false)
  }

  /**
   * Removes the value permanently. Jobs that still use it fail with BROADCAST_DESTROYED, except detached ones, which
   * have their own copy. Further calls do nothing.
   */
  destroy(): void {
    if (this.#bytes === undefined) return
    this.#bytes = undefined
    this.#value = undefined
    this.#functions = []
    this.#owner.drop(this.#ref, this.#generation, true)
  }

  /** The ids of the registered classes that the value uses. @internal */
  static classesOf(broadcast: Broadcast<unknown>): readonly string[] {
    return broadcast.#classes
  }

  /** @internal */
  override markChanged(): void {
    this.#isChanged = true
  }

  /** Whether each job needs a copy of the value. A worker can copy only plain data exactly. @internal */
  get needsCopy(): boolean {
    return this.#isChanged && this.#isPlain
  }

  /** Undefined when it is destroyed. @internal */
  source(): BroadcastSource | undefined {
    return this.#bytes === undefined ? undefined : this.#source()
  }

  /** The value to embed in the plan of a detached job. @throws BROADCAST_DESTROYED @internal */
  carried(): { id: string; bytes: Uint8Array } {
    return { id: this.id, bytes: this.#source().bytes }
  }

  /** @internal */
  override shipped(): ShippedHandle {
    this.#source()
    return { what: 'broadcast', of: this.#isPlain ? PLAIN_VALUE : undefined }
  }

  /** The packages that the value depends on, which Shoal sends along with it. */
  override get packages(): readonly PackageDependency[] {
    return packagesInBytes.get(this.#source().bytes) ?? []
  }

  /** @internal */
  override get functions(): readonly Function[] {
    return this.#functions
  }

  /** @internal */
  get ref(): BroadcastRef {
    return this.#ref
  }

  #source(): BroadcastSource {
    if (this.#bytes === undefined) throw destroyed(this.id)
    return { ref: this.#ref, generation: this.#generation, bytes: this.#bytes }
  }
}

export function destroyed(id: string): ShoalError<'BROADCAST_DESTROYED'> {
  return new ShoalError(
    'BROADCAST_DESTROYED',
    { broadcast: id },
    `broadcast ${id} was destroyed; make a new one with broadcast(value)`,
  )
}

const HASH_BYTES = 32

export function refOf(id: string, bytes: Uint8Array, pieceBytes = pieceBytesFor(bytes)): BroadcastRef {
  const count = Math.ceil(bytes.byteLength / pieceBytes)
  const ref = { id, sizeBytes: bytes.byteLength, chunks: new Uint8Array(count * HASH_BYTES), pieceBytes }
  for (let i = 0; i < count; i++)
    ref.chunks.set(hashOf([bytes.subarray(...pieceRange(ref, i))]), i * HASH_BYTES)
  return ref
}

function pieceBytesFor({ byteLength }: Uint8Array): number {
  const { pieces, pieceBytesMin, pieceBytesMax } = BROADCAST
  return Math.min(pieceBytesMax, Math.max(1, Math.ceil(byteLength / pieces / pieceBytesMin)) * pieceBytesMin)
}

/** @throws BAD_MESSAGE if the number of hashes does not match */
export function pieceCount({
  id,
  sizeBytes,
  chunks,
  pieceBytes = BROADCAST.pieceBytesMax,
}: BroadcastRef): number {
  const count = Math.ceil(sizeBytes / pieceBytes)
  if (chunks.byteLength === count * HASH_BYTES) return count
  const reason = `${chunks.byteLength} bytes of hashes for ${count} pieces`
  throw new ShoalError('BAD_MESSAGE', { type: 'broadcast', reason }, `broadcast ${id} has ${reason}`)
}

/** Empty beyond the last piece. */
export function pieceRange(
  { sizeBytes, pieceBytes = BROADCAST.pieceBytesMax }: BroadcastRef,
  piece: number,
): [start: number, end: number] {
  return [Math.min(piece * pieceBytes, sizeBytes), Math.min((piece + 1) * pieceBytes, sizeBytes)]
}

export function isPieceGood(ref: BroadcastRef, piece: number, parts: readonly Uint8Array[]): boolean {
  return hashOf(parts).equals(ref.chunks.subarray(piece * HASH_BYTES, (piece + 1) * HASH_BYTES))
}

function hashOf(parts: readonly Uint8Array[]): Buffer {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part)
  return hash.digest()
}
