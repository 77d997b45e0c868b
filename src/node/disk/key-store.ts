import { readFile } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import { z } from 'zod'
import { ShoalError } from '../../base/index.ts'
import {
  afterStep,
  KeyRing,
  MESH_KEY_FILE,
  readMeshKey,
  replaceMeshKeyFile,
  type KeyState,
  type KeyStep,
} from '../../net/client.ts'
import { isErrno, replaceSecretFile } from '../../net/security/secret-file.ts'
import { MeshDirectory } from './mesh-directory.ts'

const ROTATION_FILE = 'rotation.key'

const rotationRecord = z.object({
  round: z.int().nonnegative(),
  accepted: z.array(z.string().regex(/^[0-9a-f]{64}$/)),
})

/**
 * Persists a peer's mesh keys: `mesh.key` has the one to dial with, and `rotation.key` all that it accepts. The steps
 * of `shoal key rotate` are applied one at a time, and each is on disk before the transport's key ring changes.
 */
export class KeyStore {
  readonly ring: KeyRing
  readonly #directory: string
  #state: KeyState
  #lastStep: Promise<unknown> = Promise.resolve()

  private constructor(directory: string, state: KeyState) {
    this.#directory = directory
    this.#state = state
    this.ring = new KeyRing(bytesOf(state.current))
    this.ring.accepted = state.accepted.map(bytesOf)
  }

  /** The caller holds the lock of the directory. @throws NOT_A_MESH, DATA_DIR_INVALID */
  static async open(directory: string): Promise<KeyStore> {
    const current = (await readMeshKey(directory)).toHex()
    const { round, accepted } = await readRotation(directory)
    // A key that was copied here manually replaces all keys that the peer accepted before.
    return new KeyStore(resolve(directory), {
      round,
      current,
      accepted: accepted.includes(current) ? accepted : [current],
    })
  }

  get round(): number {
    return this.#state.round
  }

  /** Applies a rotation step durably. @throws ROTATION_FAILED, LOCAL_FILE */
  async take(step: KeyStep): Promise<void> {
    const taken = this.#lastStep.then(() => this.#take(step))
    this.#lastStep = taken.catch(() => {})
    await taken
  }

  async #take(step: KeyStep): Promise<void> {
    const next = afterStep(this.#state, step)
    if ('refusal' in next)
      throw new ShoalError('ROTATION_FAILED', { reason: next.refusal, peers: [] }, next.refusal)
    const { round, current, accepted } = next
    if (current !== this.#state.current) {
      await this.#updateClientKeyFile(bytesOf(current))
      await replaceSecretFile(join(this.#directory, MESH_KEY_FILE), current)
    }
    await replaceSecretFile(join(this.#directory, ROTATION_FILE), JSON.stringify({ round, accepted }))
    this.#state = next
    this.ring.current = bytesOf(current)
    this.ring.accepted = accepted.map(bytesOf)
  }

  /** Commands on this machine read `.shoal/mesh.key`, and the rotation may run on another one. */
  async #updateClientKeyFile(key: Uint8Array): Promise<void> {
    const local = MeshDirectory.find(this.#directory)
    if (local?.dataDirectory(basename(this.#directory)) !== this.#directory) return
    await replaceMeshKeyFile(local.keyFile, this.ring.accepted, key)
  }
}

function bytesOf(key: string): Uint8Array {
  return Buffer.from(key, 'hex')
}

async function readRotation(directory: string): Promise<z.infer<typeof rotationRecord>> {
  try {
    return rotationRecord.parse(JSON.parse(await readFile(join(directory, ROTATION_FILE), 'utf8')))
  } catch (error) {
    if (isErrno(error, 'ENOENT')) return { round: 0, accepted: [] }
    // The parser's error is left out, as it quotes the file.
    const reason = `${ROTATION_FILE} is damaged or cannot be read: remove it, start the peer, and run \`shoal key rotate\``
    throw new ShoalError('DATA_DIR_INVALID', { directory, reason }, `data directory ${directory}: ${reason}`)
  }
}
