import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import type { LocalPeer } from '../../../src/node/disk/mesh-directory.ts'
import { seededRandom, sleep } from '../../../src/base/index.ts'
import { connect } from '../../../src/index.ts'
import { KnownFiles } from '../../../test/support/chaos/known-files.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import type { BenchMesh } from '../bench-mesh.ts'
import { ms, timeMs, type Figures } from '../figures.ts'
import { checkedShuffle } from './costs.ts'

/** The leader and five others. */
const KILLS = 6
const KILL_EVERY_MS = 4_000
const FILES = 24
const FILE_BYTES = 256 * 1_024
const RECOVERY_MS = 600_000

/**
 * Kills the leader and five other peers while shuffles run and files are written, then kills and restarts all peers.
 * @throws if a job or a write fails, or if a result or a file is wrong
 */
export async function surviveFaults(figures: Figures, bench: BenchMesh): Promise<void> {
  const { mesh, peers } = bench
  const starts = peers.map(starterOf)
  const files = new KnownFiles(seededRandom(1))
  for (let i = 0; i < FILES; i++) await files.put(mesh, `/before/${i}`, FILE_BYTES)

  let isKilling = true
  let value = 10
  const shuffle = async (): Promise<void> => {
    for (let isLast = false; !isLast; isLast = !isKilling) await checkedShuffle(mesh, value++)
  }
  const killsMs = await timeMs(async () => {
    await Promise.all([shuffle(), killInTurn(bench, files).finally(() => (isKilling = false))])
    await files.check(mesh)
  })
  figures.add({ name: `${peers.length} peers: right through ${KILLS} kills`, value: ms(killsMs) })

  await mesh.close()
  const restartMs = await timeMs(() => restartAtOnce(bench, starts))
  await using restarted = await connect({ from: bench.directory })
  await files.check(restarted)
  await checkedShuffle(restarted, value)
  figures.add({
    name: `${peers.length} peers: right after a restart of all, which took`,
    value: ms(restartMs),
  })
}

/** Returns a function that starts the peer again with its command line and port, as a service manager would. */
function starterOf({ pid, addresses }: LocalPeer): () => void {
  const read = (file: string): string[] =>
    readFileSync(`/proc/${pid}/${file}`, 'utf8').split('\0').slice(0, -1)
  const args = [...read('cmdline').slice(1), '--listen', `127.0.0.1:${addresses[0]?.split('/')[4]}`]
  const env = Object.fromEntries(read('environ').map(entry => entry.split(/=(.*)/s)))
  return () => spawn(process.execPath, args, { env, detached: true, stdio: 'ignore' }).unref()
}

/** As after a power cut. `shoal up` would pace the starts, so it only waits for agreement here. */
async function restartAtOnce(bench: BenchMesh, starts: readonly (() => void)[]): Promise<void> {
  for (const { pid } of await bench.localPeers()) process.kill(pid, 'SIGKILL')
  await waitFor('the peers to exit', async () => (await bench.localPeers()).length === 0)
  for (const start of starts) start()
  await waitFor(
    'the peers to serve',
    async () => (await bench.localPeers()).length === starts.length,
    RECOVERY_MS,
  )
  await bench.revive()
}

/** Three replicas and five voters survive two failures at a time, so each kill waits until one more is tolerable. */
async function killInTurn(bench: BenchMesh, files: KnownFiles): Promise<void> {
  const { mesh } = bench
  const killed = new Set<string>()
  for (let kill = 0; kill < KILLS; kill++) {
    await sleep(KILL_EVERY_MS)
    const victim = await waitFor(
      'the mesh to tolerate another failure',
      async () => {
        const { members, leader, voters, files: health } = await mesh.status()
        const isNoticed = members.every(({ peerId, state }) => !killed.has(peerId) || state !== 'up')
        const liveVoters = voters.filter(voter => !killed.has(voter)).length
        if (!isNoticed || (health.lastCopies ?? 0) > 0 || 2 * (liveVoters - 1) <= voters.length)
          return undefined
        return members.find(({ peerId }) => !killed.has(peerId) && (peerId === leader) === (kill === 0))
      },
      RECOVERY_MS,
    )
    killed.add(victim.peerId)
    for (const { name, pid } of bench.peers) if (name === victim.name) process.kill(pid, 'SIGKILL')
    // A streamed put cannot be repeated, so the client first finds out whether its own peer was the victim.
    await mesh.fs.mkdir(`/during/${kill}`, { parents: true })
    await files.put(mesh, `/during/${kill}/file`, FILE_BYTES)
  }
}
