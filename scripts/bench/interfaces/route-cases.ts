import assert from 'node:assert/strict'
import { z } from 'zod'
import { from, on, type Case, type Cases, type Input } from './case.ts'
import * as files from './file-inputs.ts'
import type { Lab } from './lab.ts'
import * as state from './mesh-inputs.ts'
import * as rows from './row-inputs.ts'

/** `%` stands for the input, and NEW for a new path. */
function request(input: Input<string | void>, line: string, baseline?: string): Case {
  return on(
    input,
    (value, lab) => lab.http(line.replace('%', String(value)).replace('NEW', () => lab.path())),
    baseline,
  )
}

function webHdfs(input: Input<string>, method: string, query: string, baseline?: string): Case {
  return request(input, `${method} /webhdfs/v1%?op=${query}`, baseline)
}

function sql(accept: string, baseline: string): Case {
  return on(
    rows.table,
    (name, lab) => lab.http('POST /api/v1/sql', JSON.stringify({ sql: `from ${name}` }), accept),
    baseline,
  )
}

const page = z.object({ entries: z.array(z.object({ name: z.string() })), more: z.boolean() })
const batch = z.object({
  DirectoryListing: z.object({
    partialListing: z.object({
      FileStatuses: z.object({ FileStatus: z.array(z.object({ pathSuffix: z.string() })) }),
    }),
    remainingEntries: z.number(),
  }),
})

async function allPages(path: string, lab: Lab): Promise<void> {
  for (let after = ''; ;) {
    const { entries, more } = page.parse(
      await (await lab.request(`GET /api/v1/files?path=${path}${after}`)).json(),
    )
    if (!more) return
    after = `&after=${entries.at(-1)?.name}`
  }
}

async function allBatches(path: string, lab: Lab): Promise<void> {
  for (let after = ''; ;) {
    const reply = await lab.request(`GET /webhdfs/v1${path}?op=LISTSTATUS_BATCH${after}`)
    const { partialListing, remainingEntries } = batch.parse(await reply.json()).DirectoryListing
    if (remainingEntries === 0) return
    after = `&startafter=${partialListing.FileStatuses.FileStatus.at(-1)?.pathSuffix}`
  }
}

async function liveJob(id: string, lab: Lab): Promise<void> {
  const { body } = await lab.request(`GET /api/v1/live?job=${id}`)
  assert(body !== null, 'the response has a body')
  let recent = ''
  for await (const text of body.pipeThrough(new TextDecoderStream())) {
    recent = recent.slice(-20) + text
    if (recent.includes('event: job-end')) return
  }
}

/** The id of the last job of a query over many files. */
const stepJob = from(rows.parquetFiles, async (path, { mesh }) => {
  let id = ''
  using _listener = mesh.onJobEvent(event => (id = event.jobId))
  await mesh.sql(`from '${path}'`).forEach(() => {})
  return id
})

export const ROUTE_CASES: Cases = {
  'GET /metrics': request(files.directory, 'GET /metrics'),
  'GET /api/v1/mesh': request(files.directory, 'GET /api/v1/mesh', 'Mesh.report'),
  'GET /api/v1/placement': request(files.directory, 'GET /api/v1/placement', 'Mesh.placement'),
  'GET /api/v1/jobs': request(state.jobs, 'GET /api/v1/jobs', 'Mesh.jobs'),
  'GET /api/v1/jobs/ID/events': request(state.endedJob, 'GET /api/v1/jobs/%/events', 'Mesh.jobEvents'),
  'GET /api/v1/live': on(state.endedJob, liveJob, 'Mesh.jobEvents'),
  'GET /api/v1/step-profile': request(stepJob, 'GET /api/v1/step-profile?job=%'),
  'GET /api/v1/runs/ID/output': request(state.endedRun, 'GET /api/v1/runs/%/output', 'Mesh.runOutput'),
  'GET /api/v1/cached': request(state.cached, 'GET /api/v1/cached', 'Mesh.cachedDatasets'),
  'GET /api/v1/schedules': request(state.schedules, 'GET /api/v1/schedules', 'Mesh.schedules'),
  'GET /api/v1/streams': on(state.stream, (_, lab) => lab.http('GET /api/v1/streams'), 'Mesh.streams'),
  'GET /api/v1/files': on(files.directory, allPages, 'FileSystem.ls'),
  'GET /api/v1/files: by size': request(
    files.directory,
    'GET /api/v1/files?path=%&sort=size',
    'FileSystem.ls',
  ),
  'GET /api/v1/files/locate': request(
    files.manyBlocks,
    'GET /api/v1/files/locate?path=%',
    'FileSystem.locate',
  ),
  'GET /api/v1/files/head': request(files.gzipFile, 'GET /api/v1/files/head?path=%'),
  'POST /api/v1/files/preview': request(files.file, 'POST /api/v1/files/preview?path=%'),
  'POST /api/v1/files/preview: files': request(rows.parquetFiles, 'POST /api/v1/files/preview?path=%'),
  'GET /api/v1/trash': request(files.trash, 'GET /api/v1/trash', 'FileSystem.trash'),
  'POST /api/v1/files/restore': request(
    files.trash,
    'POST /api/v1/files/restore?path=%',
    'FileSystem.undelete',
  ),
  'POST /api/v1/sql': sql('application/json', 'Table.bytes: JSON'),
  'POST /api/v1/sql: JSON lines': sql('application/x-ndjson', 'Table.bytes: JSON'),
  'POST /api/v1/sql: CSV': sql('text/csv', 'Table.bytes'),
  'POST /api/v1/sql: Parquet': sql('application/vnd.apache.parquet', 'Table.bytes: Parquet'),
  'POST /api/v1/sql: script': on(
    rows.script,
    (text, lab) => lab.http('POST /api/v1/sql', JSON.stringify({ sql: text })),
    'Mesh.execute',
  ),
  'POST /api/v1/tables': request(rows.tables, 'POST /api/v1/tables', 'Mesh.sql: SHOW ALL TABLES'),

  'WebHDFS OPEN': webHdfs(files.file, 'GET', 'OPEN&data=true', 'FileSystem.get'),
  'WebHDFS LISTSTATUS': webHdfs(files.directory, 'GET', 'LISTSTATUS', 'FileSystem.ls'),
  'WebHDFS LISTSTATUS_BATCH': on(files.directory, allBatches, 'FileSystem.ls'),
  'WebHDFS GETCONTENTSUMMARY': webHdfs(files.directory, 'GET', 'GETCONTENTSUMMARY', 'FileSystem.usage'),
  'WebHDFS GETQUOTAUSAGE': webHdfs(files.directory, 'GET', 'GETQUOTAUSAGE', 'FileSystem.quota'),
  'WebHDFS GETSTATUS': webHdfs(files.directory, 'GET', 'GETSTATUS', 'Mesh.report'),
  'WebHDFS GETFILECHECKSUM': webHdfs(files.file, 'GET', 'GETFILECHECKSUM&data=true', 'FileSystem.checksum'),
  'WebHDFS GETFILEBLOCKLOCATIONS': webHdfs(
    files.manyBlocks,
    'GET',
    'GETFILEBLOCKLOCATIONS',
    'FileSystem.locate',
  ),
  'WebHDFS GET_BLOCK_LOCATIONS': webHdfs(files.manyBlocks, 'GET', 'GET_BLOCK_LOCATIONS', 'FileSystem.locate'),
  'WebHDFS CREATE': on(
    files.content,
    (bytes, lab) => lab.http(`PUT /webhdfs/v1${lab.path()}?op=CREATE&data=true`, bytes),
    'FileSystem.put',
  ),
  'WebHDFS APPEND': on(
    files.content,
    async (bytes, lab) => {
      const path = lab.path()
      await lab.fs.touch(path)
      await lab.http(`POST /webhdfs/v1${path}?op=APPEND&data=true`, bytes)
    },
    'FileSystem.append',
  ),
  'WebHDFS CONCAT': on(
    files.pathsOf(files.filesToChange),
    ([target, ...sources], lab) => lab.http(`POST /webhdfs/v1${target}?op=CONCAT&sources=${sources.join()}`),
    'FileSystem.concat',
  ),
  'WebHDFS TRUNCATE': webHdfs(
    files.fileToChange,
    'POST',
    'TRUNCATE&newlength=1000050&skiptrash=true',
    'FileSystem.truncate',
  ),
  'WebHDFS RENAME': webHdfs(files.filesToChange, 'PUT', 'RENAME&destination=NEW', 'FileSystem.rename'),
  'WebHDFS DELETE': webHdfs(
    files.filesToChange,
    'DELETE',
    'DELETE&recursive=true&skiptrash=true',
    'FileSystem.rm',
  ),
  'WebHDFS SETREPLICATION': webHdfs(files.manyBlocks, 'PUT', 'SETREPLICATION&replication=3'),
  'WebHDFS SETQUOTA': webHdfs(
    files.directory,
    'PUT',
    'SETQUOTA&namespacequota=1000000000',
    'FileSystem.setQuota',
  ),
  'WebHDFS CREATESNAPSHOT': webHdfs(
    files.directoryForSnapshot,
    'PUT',
    'CREATESNAPSHOT',
    'FileSystem.createSnapshot',
  ),
  'WebHDFS RENAMESNAPSHOT': webHdfs(
    files.snapshot,
    'PUT',
    'RENAMESNAPSHOT&oldsnapshotname=s&snapshotname=t',
    'FileSystem.renameSnapshot',
  ),
  'WebHDFS DELETESNAPSHOT': webHdfs(
    files.snapshot,
    'DELETE',
    'DELETESNAPSHOT&snapshotname=s',
    'FileSystem.deleteSnapshot',
  ),
}
