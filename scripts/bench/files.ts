import { open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { BenchMesh, residentBytes } from './bench-mesh.ts'
import { BenchText } from './support/bench-text.ts'
import { encryptedStreamMs } from './support/encrypted-stream.ts'
import { hashingChainMs } from './support/hashing-chain.ts'
import { interleaved, ms, timeMs, type Figures } from './figures.ts'
import { ProcessorTime } from './support/processor-time.ts'

const PEERS = 3
const COPIES = 3
const ROUNDS = 3
const CHUNK_BYTES = 1024 * 1024
/** A write may take this multiple of the disk's time, or `FLOOR_TARGET` times what TLS and hashing need if that is longer still. */
const PUT_TARGET = 2
const FLOOR_TARGET = 1.3
/** 1.5 s where the stream takes 1.2 s. */
const GET_TARGET = 1.25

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
    disks: () => durableWritesMs(bench.directory, COPIES, sizeBytes),
    floor: () => hashingChainMs(COPIES, sizeBytes),
    stream: () => encryptedStreamMs(sizeBytes),
  })
  const { put, get, disks, floor, stream } = await interleaved(ROUNDS, contenders)
  spent.report(figures, 'files', 'put')
  figures.add({
    name: `storing 500 MB in ${COPIES} copies`,
    value: ms(put),
    against: `${COPIES} synced writes at once ${ms(disks)}, TLS and hashing alone ${ms(floor)}`,
    score: put / disks,
    target: { atMost: floor > PUT_TARGET * disks ? (FLOOR_TARGET * floor) / disks : PUT_TARGET },
  })
  figures.add({
    name: 'reading them back',
    value: ms(get),
    against: `one encrypted stream ${ms(stream)}`,
    score: get / stream,
    target: { atMost: GET_TARGET },
  })
  const worst = Math.max(...bench.peers.map(({ pid }) => residentBytes(pid) / 1e6))
  figures.add({ name: 'memory of a peer after that, worst of 3', value: `${worst.toFixed(0)} MB` })
}

/**
 * The peers of the mesh share one disk, and write their copies to it at the same time. The files are new, as theirs are:
 * overwriting a file reuses its page cache, which can be several times faster in a virtual machine.
 */
async function durableWritesMs(directory: string, copies: number, bytes: number): Promise<number> {
  const paths = Array.from({ length: copies }, (_, copy) => join(directory, `raw-${copy}`))
  const tookMs = await timeMs(() => Promise.all(paths.map(path => durableWrite(path, bytes))))
  await Promise.all(paths.map(path => rm(path)))
  return tookMs
}

async function durableWrite(path: string, bytes: number): Promise<void> {
  const chunk = new Uint8Array(CHUNK_BYTES).fill(0x61)
  await using file = await open(path, 'w')
  for (let left = bytes; left > 0; left -= chunk.byteLength) {
    await file.write(chunk, 0, Math.min(left, chunk.byteLength))
  }
  await file.datasync()
}
