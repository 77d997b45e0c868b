import { randomBytes } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  asMeshId,
  hasCode,
  invalidOption,
  ShoalError,
  toWire,
  type Logger,
  type MeshId,
  type PeerId,
  type Transport,
} from '../../../base/index.ts'
import { PEER } from '../../config.ts'
import type { DataDirectory } from '../../disk/data-directory.ts'
import { KeyStore } from '../../disk/key-store.ts'
import { KnownAddresses } from '../../disk/known-addresses.ts'
import { keyRound, keyStep } from '../../messages/key-messages.ts'
import {
  asMultiaddr,
  MESH_KEY_FILE,
  newMeshKey,
  readMeshKey,
  replaceMeshKeyFile,
  writeMeshKey,
} from '../../../net/client.ts'
import { loadIdentity, PeerTransport } from '../../../net/index.ts'
import { isErrno } from '../../../net/security/secret-file.ts'
import type { PeerOptions } from '../../peer-options.ts'
import { joinBackoff } from './dial-seeds.ts'
import { awaitFounders, foundersOf, serveFounders } from './founders.ts'
import { cannotFound } from './peer-kind.ts'

export interface Bootstrapped {
  transport: PeerTransport
  keys: KeyStore
  meshId: MeshId
  name: string
  /** True when this start founds the mesh. */
  genesis: boolean
  /**
   * A random id, created with the data directory. A peer that returns with the same key and another id has lost its
   * data, including its votes and acknowledged entries.
   */
  directoryId: string
}

const DIRECTORY_ID = /^[0-9a-f]{24}$/

/**
 * Starts a peer's transport for `openPeerCore`, and finds its mesh. The peer returns to the mesh that its data
 * directory names; otherwise it joins through the seeds (the `join` addresses), or founds a mesh if there are none.
 * With `founders`, their answers decide between these two.
 */
export async function bootstrap(
  directory: DataDirectory,
  options: PeerOptions,
  log: Logger,
): Promise<Bootstrapped> {
  const identity = await loadIdentity(directory.path)
  const record = await directory.readMesh()
  const founders = foundersOf(options)
  let seeds = options.join ?? []
  // True also for a founder that stopped before its log was made, as others may have joined it by then.
  const founding = record === undefined ? seeds.length + founders.length === 0 : record.founding === true
  const asksFounders = record === undefined && founders.length > 0
  if (asksFounders) await takeGivenKey(directory, options.meshKey)
  await ensureMeshKey(directory, options.meshKey, record !== undefined && !founding, founding)
  const keys = await KeyStore.open(directory.path)
  const name = options.name ?? record?.name ?? identity.id.slice(-6)
  const known = record?.meshId ?? (founding ? newMeshId() : undefined)
  if (founding && known !== undefined) await directory.writeMesh({ meshId: known, name, founding })
  const open = (listen: readonly string[]): Promise<PeerTransport> =>
    PeerTransport.open({
      key: identity.key,
      secret: keys.ring,
      meshId: known,
      name,
      listen,
      handlersFollow: true,
      relay: options.relay,
      ...(options.announce === undefined ? {} : { announce: options.announce }),
      ...(options.dialFrom === undefined ? {} : { dialFrom: options.dialFrom }),
      logger: log,
    })
  const listen = options.listen ?? PEER.listen
  const transport = await open(await atLastPorts(directory, identity.id, listen, log)).catch(
    (error: unknown) => {
      if (!hasCode(error, 'PORT_TAKEN')) throw error
      // Perhaps only the previous port is taken. If the user specified the port, this fails again.
      return open(listen)
    },
  )
  serveKeyRotation(transport, keys, log)
  serveFounders(transport, founders)
  try {
    if (asksFounders) {
      const secret = keys.ring.current
      const decision = await awaitFounders({ transport, founders, secret, log, signal: options.signal })
      if (decision.action === 'found') {
        if (options.temporary === true) throw cannotFound()
        // The rest is the same as for a founder that stopped right after this write.
        await transport.close()
        await directory.writeMesh({ meshId: newMeshId(), name, founding: true })
        return await bootstrap(directory, options, log)
      }
      seeds = [decision.seed, ...founders]
    }
    let meshId = known
    if (meshId === undefined) {
      const met = await contactMesh(transport, seeds, log, options.signal)
      // The log names all members, but this peer may stop before it has the log. Then it asks the same seed again.
      await using addresses = new KnownAddresses(directory.path, log)
      addresses.save([transport.addressesOf(met.peer)])
      meshId = met.meshId
    }
    const directoryId = await directoryIdOf(directory)
    // The founder clears `founding` only after its log is created: see `openPeerCore`.
    // A known peer records a change of its kind only once the mesh has accepted that.
    const kind = record === undefined && options.temporary === true && { temporary: true }
    if (!founding) await directory.writeMesh({ ...record, meshId, name, ...kind })
    return { transport, keys, meshId, name, genesis: founding, directoryId }
  } catch (error) {
    await transport.close()
    throw error
  }
}

function newMeshId(): MeshId {
  return asMeshId(randomBytes(16).toString('hex'))
}

/** An earlier start may have stored a wrong key, which has been corrected since. */
async function takeGivenKey(directory: DataDirectory, given: Uint8Array | undefined): Promise<void> {
  const stored = await readMeshKey(directory.path).catch(() => undefined)
  if (given === undefined && stored === undefined)
    throw invalidOption(
      'founders',
      'all peers need one key: create it with `openssl rand -hex 32 > mesh.key`, and name it with --mesh-key',
    )
  if (given !== undefined && stored !== undefined)
    await replaceMeshKeyFile(join(directory.path, MESH_KEY_FILE), [stored], given)
}

/** Replaces port 0 with the previous port, so that peers that were all killed at once find each other again. */
async function atLastPorts(
  directory: DataDirectory,
  self: PeerId,
  listen: readonly string[],
  log: Logger,
): Promise<string[]> {
  await using known = new KnownAddresses(directory.path, log)
  const last = (await known.read()).filter(address => address.endsWith(`/p2p/${self}`))
  return listen.map(address => {
    const [, host] = /^(.+\/tcp\/)0$/.exec(asMultiaddr(address)) ?? []
    // A wildcard stands for the addresses of all interfaces.
    const start = host?.replace(/(?:0\.0\.0\.0|::)\/tcp\/$/, '')
    const port = last.findLast(each => start !== undefined && each.startsWith(start))?.split('/')[4]
    return host === undefined || port === undefined ? address : `${host}${port}`
  })
}

async function ensureMeshKey(
  directory: DataDirectory,
  given: Uint8Array | undefined,
  member: boolean,
  founding: boolean,
): Promise<void> {
  if (member) {
    try {
      await readMeshKey(directory.path)
      return
    } catch (error) {
      // Only the key file is lost. The other peers will reject the given key if it is wrong.
      if (given === undefined) throw error
    }
  }
  if (founding) {
    // An earlier start may have stopped right after it stored the key.
    const stored = given ?? (await readMeshKey(directory.path).catch(() => undefined))
    await writeMeshKey(directory.path, stored ?? newMeshKey())
    return
  }
  const secret = given ?? (await readMeshKey(directory.path).catch(() => undefined))
  if (secret === undefined) {
    throw new ShoalError(
      'NOT_ADMITTED',
      { reason: 'no mesh key' },
      `joining a mesh needs its secret: copy mesh.key of one of its peers and name it with --mesh-key`,
    )
  }
  await writeMeshKey(directory.path, secret)
}

/** Dials the seeds until one answers. A joining peer never falls back to founding a mesh. A wrong key fails at once. */
async function contactMesh(
  transport: PeerTransport,
  seeds: readonly string[],
  log: Logger,
  signal: AbortSignal | undefined,
): Promise<{ peer: PeerId; meshId: MeshId }> {
  const backoff = joinBackoff()
  for (;;) {
    for (const seed of seeds) {
      signal?.throwIfAborted()
      try {
        const peer = await transport.dialAddress(seed, { signal })
        const { meshId } = transport
        if (meshId !== undefined) return { peer, meshId }
      } catch (error) {
        if (
          hasCode(error, 'NOT_ADMITTED') ||
          hasCode(error, 'MESH_MISMATCH') ||
          hasCode(error, 'TOO_OLD') ||
          hasCode(error, 'CONFIG_INVALID')
        ) {
          throw error
        }
        log.warn({ seed, error: toWire(error).message }, 'cannot reach the peer to join; trying again')
      }
    }
    await backoff.wait({ signal })
  }
}

async function directoryIdOf(directory: DataDirectory): Promise<string> {
  const path = join(directory.metaPath, 'directory.id')
  const stored = await readFile(path, 'utf8').catch((error: unknown) => {
    if (isErrno(error, 'ENOENT')) return ''
    throw error
  })
  if (DIRECTORY_ID.test(stored)) return stored
  // This also replaces a file that a crash left half written. Its id was never announced.
  const generated = randomBytes(12).toString('hex')
  await writeFile(path, generated, { mode: 0o600, flush: true })
  return generated
}

/** Handles the requests of `shoal key rotate`. */
function serveKeyRotation(transport: Transport, keys: KeyStore, log: Logger): void {
  transport.handle(keyRound, () => ({ round: keys.round }))
  transport.handle(keyStep, async ({ head }) => {
    const { step, round, spared } = head
    await keys.take(head)
    if (step === 'retire') keys.ring.expel(new Set(spared))
    log.info({ step, round }, 'took a step of a key rotation')
    return {}
  })
}
