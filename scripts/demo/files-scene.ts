import { createHash } from 'node:crypto'
import { asPeerId, type PeerId } from '../../src/base/index.ts'
import type { Mesh } from '../../src/index.ts'
import { table } from '../../src/cli/terminal/table.ts'
import { colors } from '../../src/cli/terminal/terminal.ts'
import { humanBytes, humanMs } from '../../src/base/units.ts'
import type { PeerStatus } from '../../src/node/index.ts'
import type { Inputs } from './inputs.ts'
import type { Screen } from './screen.ts'

export const BOOK = '/books/moby-dick.txt'
export const FLIGHTS = '/flights/flights-20k.json'
export const AIRPORTS = '/flights/airports.csv'

/** Small, so that even a book has several partitions; the default is 32 MiB. */
const PARTITION_BYTES = 128 * 1024
/** Uploads are streamed in chunks, as they would arrive from a network. */
const CHUNK_BYTES = 64 * 1024

/** Stores the inputs, shows their replica locations, and reads them back. */
export async function storeFiles(
  screen: Screen,
  mesh: Mesh,
  inputs: Inputs,
  signal: AbortSignal,
): Promise<void> {
  const files = [
    { path: BOOK, bytes: inputs.book, format: 'lines' as const },
    { path: FLIGHTS, bytes: inputs.flights, format: 'lines' as const },
    { path: AIRPORTS, bytes: inputs.airports, format: 'csv' as const },
  ]
  const rows: string[][] = []
  for (const { path, bytes, format } of files) {
    screen.progress(`putting ${path} …`)
    const startMs = performance.now()
    const options = { parents: true, partitionBytes: PARTITION_BYTES, format, signal }
    const put = await mesh.fs.put(path, chunks(bytes), options)
    rows.push([
      path,
      humanBytes(put.bytes),
      String(put.partitions),
      '3',
      humanMs(performance.now() - startMs),
    ])
  }
  const titles = ['FILE', 'SIZE', 'PARTITIONS', 'REPLICAS', 'DURABLE AFTER']
  screen.say(
    table(
      rows,
      titles.map((title, i) => [title, row => row[i], i === 0 ? 'left' : 'right']),
    ),
  )
  screen.say(colors.dim('The flights are a single line of JSON, and lines are never split: one partition.'))
  screen.say()
  await showReplicas(screen, mesh, BOOK, signal)
  for (const { path, bytes } of files) {
    const back = createHash('sha256')
    for await (const chunk of mesh.fs.get(path, { signal })) back.update(chunk)
    const sent = createHash('sha256').update(bytes).digest('hex')
    screen.check(`${path} reads back byte for byte`, back.digest('hex'), sent)
  }
}

async function showReplicas(screen: Screen, mesh: Mesh, path: string, signal: AbortSignal): Promise<void> {
  const { members } = await mesh.status({ signal })
  const { partitions } = await mesh.fs.locate(path, { signal })
  const peers = byName(members)
  const rows = partitions.map(({ index, bytes, holders }) => [
    String(index),
    humanBytes(bytes),
    ...peers.map(({ peerId }) => (holders.includes(asPeerId(peerId)) ? colors.green('■') : colors.dim('·'))),
  ])
  const total = ['', 'partitions', ...peers.map(({ peerId }) => String(count(partitions, peerId)))]
  const titles = ['PARTITION', 'SIZE', ...peers.map(({ name }) => name)]
  screen.say(`Replica locations of ${path}:`)
  screen.say(
    table(
      [...rows, total],
      titles.map((title, i) => [title, row => row[i], i < 2 ? 'right' : 'left']),
    ),
  )
}

export function byName(members: PeerStatus['members']): PeerStatus['members'] {
  return members.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }))
}

function count(partitions: { holders: PeerId[] }[], peerId: string): number {
  return partitions.filter(({ holders }) => holders.includes(asPeerId(peerId))).length
}

async function* chunks(bytes: Buffer): AsyncGenerator<Uint8Array, void> {
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) yield bytes.subarray(at, at + CHUNK_BYTES)
}
