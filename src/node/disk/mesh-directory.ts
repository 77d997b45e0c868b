import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { z } from 'zod'
import { ShoalError } from '../../base/index.ts'
import { MESH_KEY_FILE, readMeshKey } from '../../net/client.ts'
import { isErrno, replaceSecretFile } from '../../net/security/secret-file.ts'
import { lockHolder } from './process-lock.ts'

/** Name of the folder of a local mesh, in the folder in which the mesh was started. */
export const MESH_DIRECTORY = '.shoal'

const peerRecord = z.object({
  name: z.string(),
  pid: z.int().positive(),
  addresses: z.array(z.string()).min(1),
  /** The peer's data directory. */
  directory: z.string(),
  /** Where it serves HTTP, if it does. */
  http: z.string().exactOptional(),
})
export type LocalPeer = z.infer<typeof peerRecord>

const JOINED_FILE = 'joined.json'

const joinedRecord = z.object({
  /** A prefix of the mesh id. */
  meshTag: z.string(),
  /** Member addresses as of the last `shoal join`. */
  addresses: z.array(z.string()).min(1),
  /** The SHA-256 of the secret of the last invitation whose key has been stored. */
  accepted: z.string().exactOptional(),
  /** True if `shoal join` should not start a peer. */
  client: z.boolean().exactOptional(),
})
/** What `shoal join` remembers of a mesh on other machines. */
export type JoinedMesh = z.infer<typeof joinedRecord>

/**
 * The directory of a local mesh, `.shoal`: the secret (`mesh.key`), one file for each running peer (`run/NAME.json`), and
 * the peers' data (`peers/NAME`). A peer writes its own file when it serves and removes it when it stops.
 */
export class MeshDirectory {
  readonly path: string

  constructor(path: string) {
    this.path = resolve(path)
  }

  /** The nearest `.shoal`, here or above; else the one with which this user has joined a mesh. */
  static find(from = process.cwd()): MeshDirectory | undefined {
    for (let folder = resolve(from); ; folder = dirname(folder)) {
      const path = join(folder, MESH_DIRECTORY)
      if (existsSync(path)) return new MeshDirectory(path)
      if (dirname(folder) === folder) break
    }
    const home = MeshDirectory.home()
    return existsSync(join(home.path, JOINED_FILE)) ? home : undefined
  }

  /** Where `shoal join` stores its mesh by default. */
  static home(): MeshDirectory {
    return new MeshDirectory(join(process.env['SHOAL_HOME'] || homeDirectory(), MESH_DIRECTORY))
  }

  /** @returns undefined unless `shoal join` has made this directory. @throws DATA_DIR_INVALID */
  async joined(): Promise<JoinedMesh | undefined> {
    try {
      return joinedRecord.parse(JSON.parse(await readFile(join(this.path, JOINED_FILE), 'utf8')))
    } catch (error) {
      if (isErrno(error, 'ENOENT') || isErrno(error, 'ENOTDIR')) return undefined
      const reason = `${JOINED_FILE} is damaged or cannot be read`
      const text = `${this.path}: ${reason}. Remove it. A peer here then starts with \`shoal up\`; a client must remove the whole directory, and join again`
      throw new ShoalError('DATA_DIR_INVALID', { directory: this.path, reason }, text, { cause: error })
    }
  }

  /** Durable when this resolves, and never half written. */
  async writeJoined(joined: JoinedMesh): Promise<void> {
    await mkdir(this.path, { recursive: true, mode: 0o700 })
    await replaceSecretFile(join(this.path, JOINED_FILE), JSON.stringify(joined, undefined, 2))
  }

  dataDirectory(name: string): string {
    return join(this.path, 'peers', name)
  }

  logFile(name: string): string {
    return join(this.path, 'log', `${name}.log`)
  }

  get keyFile(): string {
    return join(this.path, MESH_KEY_FILE)
  }

  /** @throws NOT_A_MESH */
  async meshKey(): Promise<Uint8Array> {
    try {
      return await readMeshKey(this.path)
    } catch (error) {
      throw new ShoalError(
        'NOT_A_MESH',
        { directory: this.path },
        `${this.path} holds no mesh: start one with \`shoal up\``,
        { cause: error },
      )
    }
  }

  async register(peer: LocalPeer): Promise<void> {
    const folder = join(this.path, 'run')
    await mkdir(folder, { recursive: true, mode: 0o700 })
    const path = join(folder, `${peer.name}.json`)
    await writeFile(`${path}.new`, `${JSON.stringify(peer, undefined, 2)}\n`, { mode: 0o600 })
    await rename(`${path}.new`, path)
  }

  async unregister(name: string): Promise<void> {
    await rm(join(this.path, 'run', `${name}.json`), { force: true })
  }

  /** Names of all peers that have data here, running or not; `p2` before `p10`. */
  async names(): Promise<string[]> {
    const names = await readdir(join(this.path, 'peers')).catch(() => [] as string[])
    return names.sort(new Intl.Collator('en', { numeric: true }).compare)
  }

  /** The running peers, by name. One that was killed is left out, though its file is still there. */
  async peers(): Promise<LocalPeer[]> {
    const folder = join(this.path, 'run')
    const names = await readdir(folder).catch(() => [] as string[])
    const found: LocalPeer[] = []
    for (const name of names.filter(file => file.endsWith('.json')).sort()) {
      const text = await readFile(join(folder, name), 'utf8').catch(() => '')
      const parsed = peerRecord.safeParse(parseJson(text))
      if (!parsed.success) continue
      // Another process may have the pid by now, so the lock is checked, too.
      if ((await lockHolder(parsed.data.directory))?.pid === parsed.data.pid) found.push(parsed.data)
    }
    return found
  }
}

/** A container's user may have no home directory. */
function homeDirectory(): string {
  try {
    return homedir()
  } catch {
    return process.cwd()
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
