import { sleep } from '../../src/base/index.ts'
import type { Mesh } from '../../src/index.ts'
import type { DemoMesh } from './demo-mesh.ts'
import { BOOK } from './files-scene.ts'
import { readInputs } from './inputs.ts'
import { countWords } from './oracle.ts'
import { whole, type Screen } from './screen.ts'
import { runWithKills } from './failover-scene.ts'

/** Gives two dozen partitions: few enough to distinguish, and enough for several waves of tasks. */
const PARTITION_BYTES = 50 * 1024
/** Each task sleeps about this long, so that a viewer can follow. */
const TASK_MS = 2_000
const POLL_MS = 100

/**
 * Runs one slow job on five peers, two of which are killed and later restarted.
 * @param onUrl called before the job starts, with the web UI's URL on a peer that survives
 */
export async function watchedJob(
  screen: Screen,
  local: DemoMesh,
  onUrl: (url: string) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const { book } = await readInputs()
  screen.progress('starting five processes …')
  await local.up(5, signal)
  const { members } = await (await local.connect(signal)).status({ signal })
  const attachedTo = members.find(({ role }) => role !== 'leader')!.name
  const mesh = await local.connect(signal, attachedTo)
  await mesh.fs.put(BOOK, book, { parents: true, partitionBytes: PARTITION_BYTES, signal })
  screen.scene('The web UI', 'Every peer serves it. "How it works" explains the next job step by step.')
  await onUrl(await webUiUrl(mesh, attachedTo, signal))

  screen.scene(
    'Two peers die in the middle of a job',
    'It counts the words of Moby-Dick. Its tasks are slowed down; everything else runs normally.',
  )
  await runWithKills(screen, { local, mesh, attachedTo, signal }, async () => {
    const counts = await mesh
      .textFile(BOOK)
      .mapPartitions(slowly)
      .flatMap(line => line.toLowerCase().match(/[a-z']+/g) ?? [])
      .map(word => [word, 1])
      .reduceByKey((a, b) => a + b, 6)
      .mapPartitions(slowly)
      .collectAsMap({ signal, name: 'words of Moby-Dick' })
    screen.check(
      `all ${whole.format(counts.size)} counts are those of a plain loop`,
      counts,
      countWords(book.toString()),
    )
  })
  // The first leader has the events of the job's beginning on its disk.
  screen.progress('restarting the two peers …')
  await local.up(5, signal)
  screen.say('The two peers are back.')
}

function slowly<T>(rows: Iterable<T>): Iterable<T> {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TASK_MS * (0.7 + 0.6 * Math.random()))
  return rows
}

/** Polls, because the HTTP server starts shortly after its peer. */
async function webUiUrl(mesh: Mesh, peer: string, outer: AbortSignal): Promise<string> {
  const signal = AbortSignal.any([outer, AbortSignal.timeout(30_000)])
  for (;;) {
    const url = (await mesh.report({ signal })).peers.find(({ name }) => name === peer)?.vitals?.http
    if (url !== undefined) return url
    await sleep(POLL_MS, { signal })
  }
}
