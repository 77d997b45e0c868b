import { waitFor } from '../../../test/support/wait-for.ts'
import { on, type Cases } from './case.ts'
import { directory } from './file-inputs.ts'
import { drain } from './lab.ts'
import * as the from './mesh-inputs.ts'

export const MESH_CASES: Cases = {
  'Mesh.status': on(directory, (_, { mesh }) => mesh.status()),
  'Mesh.statusOf': on(directory, async (_, { mesh }) => {
    for (const { peerId } of (await mesh.status()).members.slice(0, 1)) await mesh.statusOf(peerId)
  }),
  'Mesh.report': on(directory, (_, { mesh }) => mesh.report()),
  'Mesh.placement': on(directory, (_, { mesh }) => mesh.placement()),
  'Mesh.planIfPeerDies': on(directory, (_, { mesh }) => mesh.planIfPeerDies('p1')),
  'Mesh.drainStatus': on(directory, (_, { mesh }) => mesh.drainStatus('p1')),
  'Mesh.jobs': on(the.jobs, (_, { mesh }) => mesh.jobs()),
  'Mesh.jobEvents': on(the.endedJob, (id, { mesh }) => drain(mesh.jobEvents(id))),
  'Mesh.jobHistory': on(the.endedJob, (id, { mesh }) => mesh.jobHistory(id)),
  'DetachedJob.status': on(the.endedJob, (id, { mesh }) => mesh.detachedJob(id).status()),
  'DetachedJob.result': on(the.jobWithResult, job => job.result()),
  // The command formats each row, and JSON is the cheapest way in which a program could.
  'DetachedJob.result: as text': on(the.jobWithResult, async job =>
    Buffer.from(JSON.stringify(await job.result())),
  ),
  'Mesh.cachedDatasets': on(the.cached, (_, { mesh }) => mesh.cachedDatasets()),
  'Mesh.runOutput': on(the.endedRun, (id, { mesh }) => drain(mesh.runOutput(id))),
  'Mesh.schedules': on(the.schedules, (_, { mesh }) => mesh.schedules()),
  'Mesh.streams': on(the.stream, (_, { mesh }) => mesh.streams()),
  'Mesh.streamFiles': on(the.stream, ({ name }, { mesh }) => mesh.streamFiles(name, { all: true })),
  'Mesh.skipStreamFile': on(the.stream, ({ name, waiting }, { mesh }) => mesh.skipStreamFile(name, waiting)),
  'Mesh.retryStreamFile': on(the.streamWithSkippedFile, ({ name, waiting }, { mesh }) =>
    mesh.retryStreamFile(name, waiting),
  ),
  'Mesh.removeStream': on(the.stream, ({ name }, { mesh }) => mesh.removeStream(name)),
}

export const DRAIN_CASES: Cases = {
  'Mesh.drain': on(the.addedPeer, async (name, { mesh }) => {
    const { peerId } = await mesh.drain(name)
    // The command waits too.
    await waitFor('the drain', async () => (await mesh.drainStatus(peerId)).state === 'left', 600_000)
  }),
  'shoal drain': on(the.addedPeer, (name, lab) => lab.shoal('drain', name), 'Mesh.drain'),
}
