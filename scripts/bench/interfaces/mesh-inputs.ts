import assert from 'node:assert/strict'
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { DetachedJob } from '../../../src/index.ts'
import { MESH_DIRECTORY, MeshDirectory } from '../../../src/node/index.ts'
import { fresh, from, kept, type Input } from './case.ts'
import { directory, many, smallFiles, times } from './file-inputs.ts'
import { drain, type Lab } from './lab.ts'
import { localText, partitions, rowCount, rows } from './row-inputs.ts'

/** Resolves to the id of a job that has ended. */
export const endedJob: Input<string> = kept(
  from(partitions, async rdd => {
    const job = await rdd.detached().count()
    await job.wait()
    return job.jobId
  }),
)
export const jobWithResult: Input<DetachedJob<unknown>> = from(rows, async rdd => {
  const job = await rdd.detached().collect()
  await job.wait()
  return job
})
export const jobs: Input<void> = kept(
  fresh(20, 'jobs', (count, { mesh }) => many(count, id => mesh.range(0, id + 1, 1, 1).count())),
)
export const cached: Input<void> = fresh(10, 'datasets', (count, lab) =>
  many(count, async id => {
    const rdd = lab.mesh.range(0, id + 1, 1, 2).cache()
    lab.round.defer(() => void rdd.unpersist())
    await rdd.count()
  }),
)

/** A job file that returns its rows. */
export const rowsProgram: Input<string> = kept(
  from(rowCount, (count, lab) => {
    const row = `id => ({ id, shop: 'shop ' + id % 997, amount: id / 100, note: id.toString(36).repeat(5) })`
    return localText('rows.js', `export default mesh => mesh.range(${count}).map(${row}).collect()`, lab)
  }),
)
export const printingProgram: Input<string> = kept(
  fresh(2_000, 'lines', (count, lab) =>
    localText('print.js', `for (let i = 0; i < ${count}; i++) console.log('line', i)`, lab),
  ),
)
/** Resolves to the id of a run that has ended. */
export const endedRun: Input<string> = kept(
  from(printingProgram, async (program, lab) => {
    await lab.shoal('submit', '--name', 'printing', '--schedule', '0 0 29 2 *', program)
    const id = await lab.mesh.triggerSchedule('printing')
    await drain(lab.mesh.runOutput(id, { follow: true }))
    await lab.mesh.changeSchedule('printing', 'remove')
    return id
  }),
)
export const schedules: Input<void> = kept(
  fresh(1, 'schedules', async (count, lab) => {
    const program = await localText('nothing.js', '', lab)
    for (let id = 0; id < count; id++)
      await lab.shoal('submit', '--name', `s${id}`, '--schedule', '0 0 29 2 *', program)
  }),
)
export const exportedSchedules: Input<string> = from(schedules, async (_, lab) => {
  const folder = lab.local()
  await lab.shoal('schedule', 'export', folder)
  return folder
})

interface Stream {
  name: string
  /** A file that the stream has yet to take. */
  waiting: string
}

/** A checkpoint that has processed all files of a directory but one. */
export const stream: Input<Stream> = from(smallFiles, async (path, lab) => {
  const name = lab.name()
  const waiting = `${path}/waiting.jsonl`
  await drain(lab.mesh.newFiles(`${path}/*`, { checkpoint: name }))
  await lab.fs.put(waiting, '{"id":0}\n')
  lab.round.defer(async () => {
    await lab.fs.rm(waiting, { skipTrash: true })
    await removeStream(name, lab)
  })
  return { name, waiting }
})
export const streamWithSkippedFile: Input<Stream> = from(stream, async (made, { mesh }) => {
  await mesh.skipStreamFile(made.name, made.waiting)
  return made
})

/** An unused name for a checkpoint, which is removed after the round. */
export function checkpointName(lab: Lab): string {
  const name = lab.name()
  lab.round.defer(() => removeStream(name, lab))
  return name
}

async function removeStream(name: string, { mesh }: Lab): Promise<void> {
  if ((await mesh.streams()).some(each => each.name === name)) await mesh.removeStream(name)
}

/** Resolves to the number of lines that were added to the first peer's log. */
export const logLines: Input<number> = kept(
  fresh(5_000, 'lines', async (count, { bench }) => {
    const line = (id: number): string =>
      `${JSON.stringify({ level: 'info', time: new Date().toISOString(), msg: 'a line', id })}\n`
    const log = new MeshDirectory(join(bench.directory, MESH_DIRECTORY)).logFile('p1')
    await appendFile(log, times(count, line).join(''))
    return count
  }),
)

/** A linearizable history of writes and reads of registers. */
export const history: Input<string> = kept(
  fresh(5_000, 'operations', (count, lab) => {
    const operations = times(count, at => ({
      process: `client ${at % 2}`,
      key: `key ${Math.floor(at / 2) % 5}`,
      ...(at % 2 === 0
        ? { op: 'write', input: at, output: { ok: null } }
        : { op: 'read', input: null, output: { ok: at - 1 } }),
      call: 10 * at,
      return: 10 * at + 15,
    }))
    return localText('history.jsonl', operations.map(each => `${JSON.stringify(each)}\n`).join(''), lab)
  }),
)

/** Resolves to the name of the last peer, which runs again after the round. */
export const stoppedPeer: Input<string> = from(directory, async (_, lab) => {
  const peer = lab.bench.peers.at(-1)
  assert(peer !== undefined && lab.bench.peers.length >= 3, 'this case needs three peers')
  await lab.shoal('stop', peer.name)
  lab.round.defer(() => lab.bench.revive())
  return peer.name
})

/** Resolves to the name of a further peer, once that has its share of the blocks. */
export const addedPeer: Input<string> = from(smallFiles, async (_, lab) => {
  const { peers } = lab.bench
  await lab.shoal('up', '--peers', String(peers.length + 1))
  const added = (await lab.bench.localPeers()).find(({ name }) => !peers.some(peer => peer.name === name))
  assert(added !== undefined, 'a peer was added')
  await lab.until(async () => {
    const { movingSlots, underReplicated } = await lab.fs.health()
    return movingSlots + underReplicated === 0
  })
  return added.name
})
