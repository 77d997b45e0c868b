import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { checkOf } from '../../../../src/cli/mesh/mesh-check.ts'
import { describeReport, statusJson } from '../../../../src/cli/mesh/mesh-status.ts'
import { raceAbort, ShoalError } from '../../../../src/base/index.ts'
import { attach } from '../../../../src/node/index.ts'
import { BundleCache } from '../../../../src/node/packages/bundle-cache.ts'
import { connectToSubmit } from '../../../../src/node/submit.ts'
import { COLLECTED_SERIES } from '../../../../src/web/metrics/collected-series.ts'
import { endOf } from '../../../support/cli/submit-project.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { tempFolder } from '../../../support/temp-folder.ts'
import { waitFor } from '../../../support/wait-for.ts'

afterEach(() => vi.unstubAllEnvs())

test('a stream is handed over to new code, and is reported while its run has failed', async () => {
  await using folder = await tempFolder('replace')
  await using cluster = await InProcessMesh.start(1)
  await using clients = new AsyncDisposableStack()
  const [peer] = cluster.peers
  const { mesh } = peer
  const file = join(folder.path, 'load.mjs')
  await writeFile(file, '')
  const loopOf = client => client.newFiles('/in/*', { checkpoint: 'load' })
  // No attempt gets as far as its process. The test plays them, so that an old one stays alive in the middle of a batch.
  const attempts = []
  using _copies = vi
    .spyOn(BundleCache.prototype, 'acquireCopy')
    .mockImplementation((_bundle, _packages, signal) =>
      raceAbort(new Promise((_, reject) => attempts.push(reject)), signal),
    )
  await using submitter = await connectToSubmit({
    peer: peer.addresses()[0],
    keyFile: join(cluster.dataDirectory(peer), 'mesh.key'),
  })
  const program = { entry: file, files: new Set([file]), imported: new Map(), links: new Map() }
  const submit = async (replace: boolean) => {
    const id = await submitter.submit({ ...program, args: [], runtimeEnv: {}, replace }, {})
    const reject = await waitFor('the attempt', () => attempts.shift())
    vi.stubEnv('SHOAL_RUN_ID', id)
    vi.stubEnv('SHOAL_RUN_MESH', peer.meshId)
    const client = clients.use(await attach({ peers: peer.addresses(), meshKey: peer.meshKey() }))
    return { id, fail: () => reject(new ShoalError('NOT_FOUND', { path: file })), loop: loopOf(client) }
  }
  const failedAfter = async run => {
    run.fail()
    await endOf(mesh, run.id)
    return statusJson(await mesh.report()).failedStreams
  }
  await mesh.fs.put('/in/a', '{"a":1}', { parents: true })

  const old = await submit(true)
  const batch = await old.loop.next()
  const beside = await submit(false)
  await expect(beside.loop.next()).rejects.toThrow('shoal submit --replace')
  expect(await failedAfter(beside)).toEqual([])

  const next = await submit(true)
  expect(await endOf(mesh, old.id)).toMatchObject({ status: 'cancelled' })
  expect(await next.loop.next()).toEqual(batch)
  await expect(old.loop.next()).rejects.toThrow(/is over|does not hold/)

  // This one fails before it reaches its loop.
  const broken = await submit(true)
  expect(await failedAfter(broken)).toMatchObject([{ name: 'load', jobId: broken.id }])
  const report = await mesh.report()
  expect(describeReport(report)).toContain('the last run of the stream load failed')
  expect(checkOf(report)).toEqual(checkOf({ ...report, status: { ...report.status, failedStreams: [] } }))
  const streams = await mesh.streams()
  expect(streams).toMatchObject([{ failedRun: { jobId: broken.id } }])
  expect(COLLECTED_SERIES.streams.shoal_stream_run_failed.read({ streams })).toEqual({ load: 1 })

  await Array.fromAsync(loopOf(mesh))
  expect((await mesh.status()).failedStreams).toEqual([])
  const last = await submit(false)
  await last.loop.next()
  expect(await failedAfter(last)).toHaveLength(1)
  await mesh.removeStream('load')
  expect((await mesh.status()).failedStreams).toEqual([])
})
