import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { z } from 'zod'
import { attach, MESH_DIRECTORY, MeshDirectory } from '../../../src/node/index.ts'
import type { FileBatch } from '../../../src/sql/client.ts'
import { timeMs } from '../figures.ts'
import { COLUMNS, type Event } from './event-files.ts'
import { Follower } from './follower.ts'

/**
 * `arrival-program.ts DIRECTORY follow|direct` puts the file on each line of its input, loads it into a table and
 * queries that. It answers with the query's result, the total time and the time of the save.
 */

const order = z.object({ name: z.string(), text: z.string() })

const [directory = '', mode] = process.argv.slice(2)
const local = new MeshDirectory(join(directory, MESH_DIRECTORY))
await using mesh = await attach({
  peers: (await local.peers()).flatMap(({ addresses }) => addresses),
  meshKey: await local.meshKey(),
})
await mesh.fs.mkdir('/inbox')

let saveMs = 0
async function save(paths: FileBatch['paths'], txn?: FileBatch['txn']): Promise<void> {
  saveMs = await timeMs(() =>
    mesh.jsonLines<Event>(paths).saveAsTable('events', { mode: 'append', columns: COLUMNS, ...txn }),
  )
}

await using follower =
  mode === 'follow'
    ? new Follower(mesh, '/inbox/*.jsonl', 'load', batch => save(batch.paths, batch.txn))
    : undefined
console.log(JSON.stringify(mode))

for await (const line of createInterface(process.stdin)) {
  const { name, text } = order.parse(JSON.parse(line))
  const path = `/inbox/${name}`
  const startMs = performance.now()
  if (follower === undefined) {
    await mesh.fs.put(path, text)
    await save([path])
  } else await follower.process(() => mesh.fs.put(path, text))
  const { total } = await mesh.sql('SELECT sum(id) AS total FROM events').first()
  console.log(JSON.stringify([Number(total), performance.now() - startMs, saveMs]))
}
