import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { hasCode, ShoalError } from '../../base/errors.ts'
import { attachControl, defaultWorkers, MeshDirectory, thisMachine } from '../../node/control.ts'
import { interruptible } from '../terminal/interrupt.ts'
import { runningPeers, startPeer, stopPeers } from './local-peers.ts'
import type { Settings } from '../settings.ts'
import { readStartRecord } from './start-record.ts'
import { humanMs } from '../../base/units.ts'
import { note, print, printJson } from '../terminal/terminal.ts'

/** Finds the local mesh, and checks that it has this peer. @throws NOT_A_MESH, CONFIG_INVALID */
async function meshDirectoryOf(name: string, dir: string | undefined): Promise<MeshDirectory> {
  const directory = MeshDirectory.inOrNearest(dir)
  if (directory === undefined || !existsSync(directory.path)) {
    const path = dir ?? process.cwd()
    throw new ShoalError('NOT_A_MESH', { directory: path }, `no mesh was started in ${path} or above`)
  }
  const names = await directory.names()
  if (names.includes(name)) return directory
  const reason = `no peer of this machine is called ${name}; there are ${names.join(', ')}`
  throw new ShoalError('CONFIG_INVALID', { option: 'peer', reason }, reason)
}

/** `shoal stop`. It also succeeds if the peer is not running. */
export async function stopOne(
  name: string,
  { dir, kill }: { dir?: string; kill?: boolean },
  settings: Settings,
): Promise<void> {
  const directory = await meshDirectoryOf(name, dir)
  const running = (await runningPeers(directory)).filter(peer => peer.name === name)
  const noticeMs = (await directory.peer(name))?.noticeMs
  if (noticeMs !== undefined && settings.wait && kill !== true)
    note(
      `${name} is temporary: waiting up to ${humanMs(noticeMs)} for the jobs that have run tasks on it. A second \`shoal stop ${name}\` stops it at once.`,
    )
  const killed = await stopPeers(directory, running, { wait: settings.wait, kill: kill === true, noticeMs })
  if (settings.json) printJson({ stopped: running.map(peer => peer.name), killed })
  else if (running.length === 0) print(`${name} does not run`)
  else if (killed.length === 0)
    print(
      `${name} ${settings.wait ? 'has stopped' : 'was asked to stop'}; \`shoal start ${name}\` brings it back`,
    )
  else print(`${name} was killed; \`shoal start ${name}\` brings it back`)
}

/**
 * `shoal start`: restarts one local peer with its previous options. A drained peer rejoins, even after `--for-good`.
 */
export async function startOne(
  name: string,
  { dir, foreground }: { dir?: string; foreground?: boolean },
  settings: Settings,
): Promise<void> {
  const directory = await meshDirectoryOf(name, dir)
  if (foreground === true) return await runInForeground(directory, name, settings)
  const names = await directory.names()
  if ((await runningPeers(directory)).some(peer => peer.name === name)) {
    if (settings.json) printJson({ started: [] })
    else print(`${name} runs already`)
    return
  }
  const workers = defaultWorkers(thisMachine(), { peers: names.length, index: names.indexOf(name) })
  await interruptible(async signal => {
    const join = await directory.addresses()
    await readmit(directory, name, join, signal)
    const { pid, addresses } = await startPeer(directory, {
      workers,
      ...(await readStartRecord(directory, name)),
      name,
      join,
      signal,
    })
    if (settings.json) printJson({ started: [name], pid, addresses })
    else print(`${name} serves at ${addresses[0] ?? ''} (process ${pid})`)
  })
}

/** It does not cancel a drain, because a service manager runs this at every boot. */
async function runInForeground(directory: MeshDirectory, name: string, settings: Settings): Promise<void> {
  const record = await readStartRecord(directory, name)
  if (record === undefined) {
    const reason = `the options of ${name} are not stored: start it once with \`shoal join\` or \`shoal up\``
    throw new ShoalError('CONFIG_INVALID', { option: '--foreground', reason }, reason)
  }
  const { listen, ...options } = record
  const { runPeer } = await import('./peer-process.ts')
  // The same defaults as for a peer in the background.
  process.chdir(dirname(directory.path))
  const place = listen === undefined ? { host: name } : { listen: [listen] }
  await runPeer({ ...place, ...options, name, data: directory.dataDirectory(name) }, settings)
}

/** Cancels the drain of a peer that has left. */
async function readmit(
  directory: MeshDirectory,
  name: string,
  peers: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (peers.length === 0) return
  try {
    await using mesh = await attachControl({
      peers,
      meshKey: await directory.meshKey(),
      name: 'shoal start',
      signal,
    })
    const { members } = await mesh.status({ signal })
    const left = members.findLast(member => member.name === name && member.state === 'left')
    if (left !== undefined) await mesh.drain(left.peerId, { cancel: true, signal })
  } catch (error) {
    // Start it anyway: it may be the voter that the quorum needs.
    if (!hasCode(error, 'NO_QUORUM') && !hasCode(error, 'UNREACHABLE')) throw error
  }
}
