/** Runs one step on the client's host, and prints its time and traffic: `lab-client.ts SWITCH STEP NUMBER`. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createConnection } from 'node:net'
import { connect } from '../../../src/index.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { addressOf, CLIENT, trafficAt, type Traffic } from './lab.ts'
import { settle } from './settle.ts'

const [switchName = '', stepName = '', argument] = process.argv.slice(2)
const WAIT_MS = 180_000
const FACTS = 2_000_000
const KEYS = 1_200_000
const KEY_FILES = 12

await using mesh = await connect()
let before = trafficAt(switchName)
let startMs = performance.now()

/** What a step does before this is not measured. */
function begin(): void {
  before = trafficAt(switchName)
  startMs = performance.now()
}

function traffic(): Traffic[] {
  return trafficAt(switchName).map(({ host, sentBytes, receivedBytes }, at) => ({
    host,
    sentBytes: sentBytes - (before[at]?.sentBytes ?? 0),
    receivedBytes: receivedBytes - (before[at]?.receivedBytes ?? 0),
  }))
}

/** Tasks that wait, so that every peer gets some. */
function waitingTasks(count: number) {
  return mesh
    .parallelize([...Array(count).keys()], count)
    .mapAsync(n => new Promise<number>(resolve => setTimeout(resolve, 250, n)))
}

async function putTable(path: string, select: string): Promise<void> {
  const options = { format: 'binary', parents: true, partitionBytes: 6e6 } as const
  await mesh.fs.put(path, mesh.sql(select).bytes('parquet'), options)
}

/** Each returns the size of its data in bytes. */
const STEPS: Record<string, (number: number) => Promise<number | void>> = {
  /** Also starts the workers. */
  async settle(peers) {
    await settle(mesh)
    await waitingTasks(4 * peers).count()
  },
  async tcp(bytes) {
    const data = Buffer.alloc(bytes)
    begin()
    await once(createConnection(5001, addressOf(2)).end(data).resume(), 'close')
    return bytes
  },
  async put(bytes) {
    await writeFile('noise', randomBytes(bytes))
    begin()
    await mesh.fs.upload('noise', '/noise', { format: 'binary', partitionBytes: 2e6, overwrite: true })
    const hasReplicas = async (): Promise<boolean> => (await mesh.status()).files.underReplicated === 0
    await waitFor('three replicas', hasReplicas, WAIT_MS)
    return bytes
  },
  async broadcast(bytes) {
    const noise = new Uint8Array(randomBytes(bytes))
    const tasks = 2 * (await mesh.status()).members.length
    begin()
    const shared = mesh.broadcast(noise)
    const lengths = waitingTasks(tasks).map(() => shared.value.length)
    assert.equal(await lengths.sum(), tasks * bytes)
    const allHaveIt = (): boolean =>
      traffic().every(({ host, receivedBytes }) => host === CLIENT || receivedBytes >= bytes)
    await waitFor('every peer to have the value', allHaveIt, WAIT_MS)
    return bytes
  },
  async parallelize(bytes) {
    const rows = Array.from({ length: bytes / 10_000 }, () => new Uint8Array(randomBytes(10_000)))
    begin()
    const lengths = mesh
      .parallelize(rows, 12)
      .mapAsync(row => new Promise<number>(resolve => setTimeout(resolve, 20, row.length)))
    assert.equal(await lengths.sum(), bytes)
    return bytes
  },
  /** One large file, and a folder of small ones. Hashes do not compress. */
  async tables() {
    const rows = (count: number): string =>
      `select i * 7919 % ${count} as id, hash(i) as a, hash(-i) as b, hash(i, 0) as c from range(${count}) t(i)`
    await putTable('/tables/facts.parquet', rows(FACTS))
    for (let file = 0; file < KEY_FILES; file++)
      await putTable(`/tables/keys/${file}.parquet`, `${rows(KEYS)} where i % ${KEY_FILES} = ${file}`)
    await settle(mesh)
  },
  async join() {
    const { sizeBytes } = await mesh.fs.usage('/tables')
    const query = mesh.sql(
      `select count(*) as pairs, max(xor(f.a, k.a)), max(xor(f.b, k.b))
       from '/tables/facts.parquet' f join '/tables/keys' k using (id)`,
    )
    begin()
    assert.equal((await query.collect())[0]?.['pairs'], BigInt(KEYS))
    return sizeBytes
  },
  /** Until that many peers are gone, and their replicas are made again. */
  async repair(gone) {
    const areGone = async (): Promise<boolean> =>
      (await mesh.status()).members.filter(({ liveness }) => liveness === 'dead').length >= gone
    await waitFor('the peers to be found dead', areGone, WAIT_MS)
    await settle(mesh)
  },
  /** Until the mesh knows a living peer at that host's address, and that peer serves. */
  async back(host) {
    const address = `/ip4/${addressOf(host)}/`
    const isBack = async (): Promise<boolean> =>
      (await mesh.status()).members.some(
        ({ liveness, addresses }) => liveness === 'alive' && addresses.some(each => each.startsWith(address)),
      )
    await waitFor(`a peer at ${addressOf(host)}`, isBack, WAIT_MS)
    await using moved = await connect({ peer: `${addressOf(host)}:4001` })
    await moved.fs.mkdir(`/back-${host}`)
  },
}

const step = STEPS[stepName]
assert(step !== undefined, `there is no step ${stepName}`)
const dataBytes = (await step(Number(argument))) ?? 0
const tookMs = performance.now() - startMs
console.log(JSON.stringify({ tookMs, dataBytes, sentBytes: traffic().map(({ sentBytes }) => sentBytes) }))
