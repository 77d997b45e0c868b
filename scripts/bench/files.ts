import { createReadStream } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { BenchMesh, residentBytes } from './bench-mesh.ts'
import { BenchText } from './bench-text.ts'
import { encryptedStreamMs } from './encrypted-stream.ts'
import { interleaved, mbPerSecond, timeMs, type Figures } from './figures.ts'
import { ProcessorTime } from './processor-time.ts'

const PEERS = 3
const COPIES = 3
const ROUNDS = 3
const CHUNK_BYTES = 1024 * 1024

/** A file goes in and comes out again, against what the disk and the encrypted connections alone can do. */
export async function files(figures: Figures): Promise<void> {
  using text = await BenchText.write(500_000_000)
  await using bench = await BenchMesh.start({ peers: PEERS, workers: 1 })
  const { fs } = bench.mesh
  const { sizeBytes } = text
  const spent = new ProcessorTime(bench, ['put', 'get'])
  const contenders = spent.of({
    put: round => timeMs(() => fs.upload(text.path, `/text-${round}.txt`)),
    get: round =>
      timeMs(async () => {
        let bytes = 0
        for await (const chunk of fs.get(`/text-${round}.txt`)) bytes += chunk.byteLength
        if (bytes !== sizeBytes) throw new Error(`${bytes} bytes came back of ${sizeBytes}`)
        await fs.rm(`/text-${round}.txt`, { skipTrash: true })
      }),
    disks: () => timeMs(() => durableWrites(bench.directory, COPIES, sizeBytes)),
    read: () => rawReadMs(text.path),
    stream: () => encryptedStreamMs(sizeBytes),
  })
  const { put, get, disks, read, stream } = await interleaved(ROUNDS, contenders)
  spent.report(figures, 'files', 'put')
  figures.add({ name: `${COPIES} raw durable writes at once, each`, value: mbPerSecond(sizeBytes, disks) })
  figures.add({ name: 'encrypted stream between processes', value: mbPerSecond(sizeBytes, stream) })
  // One of the three owners is the peer that the client is attached to.
  const boundMs = Math.max(disks, stream * (COPIES - 1))
  figures.add({
    name: 'ingest of 500 MB, RF 3, 3 peers',
    value: mbPerSecond(sizeBytes, put),
    against: `bound ${mbPerSecond(sizeBytes, boundMs)}`,
    score: boundMs / put,
    target: { atLeast: 0.75 },
  })
  const withClientMs = Math.max(disks, stream * COPIES)
  figures.add({
    name: 'the same, the client’s own stream counted',
    value: mbPerSecond(sizeBytes, put),
    against: `bound ${mbPerSecond(sizeBytes, withClientMs)}`,
    score: withClientMs / put,
  })
  figures.add({
    name: 'read back',
    value: mbPerSecond(sizeBytes, get),
    against: `file ${mbPerSecond(sizeBytes, read)}`,
    score: read / get,
    target: { atLeast: 0.5 },
  })
  figures.add({
    name: 'read back',
    value: mbPerSecond(sizeBytes, get),
    against: `stream ${mbPerSecond(sizeBytes, stream)}`,
    score: stream / get,
  })
  const worst = Math.max(...bench.peers.map(({ pid }) => residentBytes(pid) / 1e6))
  figures.add({ name: 'memory of a peer after that, worst of 3', value: `${worst.toFixed(0)} MB` })
}

/** The peers of the mesh share one disk, and write their copies to it at the same time. */
async function durableWrites(directory: string, copies: number, bytes: number): Promise<void> {
  const paths = Array.from({ length: copies }, (_, copy) => join(directory, `raw-${copy}`))
  await Promise.all(paths.map(path => durableWrite(path, bytes)))
}

async function durableWrite(path: string, bytes: number): Promise<void> {
  const chunk = new Uint8Array(CHUNK_BYTES).fill(0x61)
  await using file = await open(path, 'w')
  for (let left = bytes; left > 0; left -= chunk.byteLength) {
    await file.write(chunk, 0, Math.min(left, chunk.byteLength))
  }
  await file.datasync()
}

async function rawReadMs(path: string): Promise<number> {
  return await timeMs(async () => {
    for await (const _chunk of createReadStream(path, { highWaterMark: CHUNK_BYTES })) continue
  })
}
