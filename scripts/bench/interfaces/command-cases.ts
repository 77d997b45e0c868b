import { join } from 'node:path'
import { MESH_DIRECTORY } from '../../../src/node/index.ts'
import { from, on, type Case, type Cases, type Input } from './case.ts'
import { ALL_LINES } from './file-cases.ts'
import * as files from './file-inputs.ts'
import type { Lab } from './lab.ts'
import * as state from './mesh-inputs.ts'
import * as rows from './row-inputs.ts'

/** Runs the words of a line as a command. `%` stands for the input, NEW for a new path, and LOCAL for a local one. */
function shoal(input: Input<string | number | void>, line: string, baseline?: string): Case {
  const word = (text: string, value: string, lab: Lab): string =>
    text
      .replace('%', value)
      .replace('NEW', () => lab.path())
      .replace('LOCAL', () => lab.local())
  return on(
    input,
    (value, lab) => lab.shoal(...line.split(' ').map(text => word(text, String(value), lab))),
    baseline,
  )
}

function sql(format: string, baseline: string): Case {
  return on(rows.table, (name, lab) => lab.shoal('sql', `from ${name}`, '--format', format), baseline)
}

const streamName = from(state.stream, ({ name }) => name)
const jobWithResult = from(state.jobWithResult, ({ jobId }) => jobId)
const synced = from(files.localSmallFiles, async (local, lab) => {
  const words = ['fs', 'sync', `file:${local}`, lab.path()]
  await lab.shoal(...words)
  return words
})
const twoDirectories = from(files.filesToChange, async (source, lab) => {
  const target = lab.path()
  await lab.fs.mkdir(target)
  return [`${source}/*`, target]
})

export const COMMAND_CASES: Cases = {
  'shoal fs put': shoal(files.localFile, 'fs put % NEW', 'FileSystem.upload'),
  'shoal fs put: files': shoal(files.localSmallFiles, 'fs put % NEW', 'FileSystem.uploadTree'),
  'shoal fs append': on(
    files.localFile,
    async (local, lab) => {
      const path = lab.path()
      await lab.fs.touch(path)
      await lab.shoal('fs', 'append', local, path)
    },
    'FileSystem.append',
  ),
  'shoal fs get': shoal(files.file, 'fs get % LOCAL', 'FileSystem.download'),
  'shoal fs get: files': shoal(files.smallFiles, 'fs get % LOCAL', 'FileSystem.downloadTree'),
  'shoal fs sync': shoal(files.localSmallFiles, 'fs sync file:% NEW', 'FileSystem.uploadTree'),
  'shoal fs sync: download': shoal(files.smallFiles, 'fs sync % file:LOCAL', 'FileSystem.downloadTree'),
  'shoal fs sync: unchanged': on(synced, (words, lab) => lab.shoal(...words)),
  'shoal fs getmerge': shoal(files.smallFiles, 'fs getmerge % LOCAL', 'FileSystem.get: files'),
  'shoal fs cp': shoal(files.file, 'fs cp % NEW', 'FileSystem.cp'),
  'shoal fs cp: files': shoal(files.smallFiles, 'fs cp % NEW', 'FileSystem.cpTree'),
  'shoal fs cat': shoal(files.file, 'fs cat %', 'FileSystem.get'),
  'shoal fs cat: glob': shoal(files.smallFiles, 'fs cat %/*', 'FileSystem.get: files'),
  'shoal fs text': shoal(files.gzipFile, 'fs text %', 'FileSystem.text'),
  'shoal fs head': shoal(files.file, `fs head -n ${ALL_LINES} %`, 'FileSystem.head'),
  'shoal fs tail': shoal(files.file, `fs tail -n ${ALL_LINES} %`, 'FileSystem.tail'),
  'shoal fs checksum': shoal(files.file, 'fs checksum %', 'FileSystem.checksum'),
  'shoal fs checksum: glob': shoal(files.smallFiles, 'fs checksum %/*', 'FileSystem.checksum: files'),
  'shoal fs ls': shoal(files.directory, 'fs ls %', 'FileSystem.ls'),
  'shoal fs ls: -R': shoal(files.tree, 'fs ls -R %', 'FileSystem.walk: directories'),
  'shoal fs find': shoal(files.directory, 'fs find % -name *.jsonl', 'FileSystem.walk'),
  'shoal fs stat': shoal(files.directory, 'fs stat %/*', 'FileSystem.glob'),
  'shoal fs du': shoal(files.directory, 'fs du %', 'FileSystem.ls'),
  'shoal fs du: directories': shoal(files.tree, 'fs du %'),
  'shoal fs count': shoal(files.directory, 'fs count %', 'FileSystem.usage'),
  'shoal fs locate': shoal(files.manyBlocks, 'fs locate %', 'FileSystem.locate'),
  'shoal fs mkdir': on(
    from(files.pathsOf(files.filesToChange), paths => paths.map(path => `${path}.d`)),
    (paths, lab) => lab.shoal('fs', 'mkdir', ...paths),
  ),
  'shoal fs mv': on(twoDirectories, (words, lab) => lab.shoal('fs', 'mv', ...words)),
  'shoal fs rm': shoal(files.filesToChange, 'fs rm -r --skip-trash %', 'FileSystem.rm'),
  'shoal fs rm: glob': shoal(files.filesToChange, 'fs rm --skip-trash %/*'),
  'shoal fs concat': on(
    files.pathsOf(files.filesToChange),
    (paths, lab) => lab.shoal('fs', 'concat', ...paths),
    'FileSystem.concat',
  ),
  'shoal fs truncate': shoal(files.fileToChange, 'fs truncate --skip-trash 1000050 %', 'FileSystem.truncate'),
  'shoal fs touch': shoal(files.filesToChange, 'fs touch %/*'),
  'shoal fs chmod': shoal(files.directory, 'fs chmod -R 750 %', 'FileSystem.setAttributes'),
  'shoal fs chmod: glob': shoal(files.filesToChange, 'fs chmod 640 %/*'),
  'shoal fs chown': shoal(files.directory, 'fs chown -R ada %', 'FileSystem.setAttributes'),
  'shoal fs setrep': on(
    files.filesToChange,
    async (path, lab) => {
      await lab.shoal('fs', 'setrep', '-R', '2', path)
      await files.untilReplicas(2, path, lab)
    },
    'FileSystem.setReplication',
  ),
  'shoal fs trash': shoal(files.trash, 'fs trash', 'FileSystem.trash'),
  'shoal fs undelete': shoal(files.trash, 'fs undelete %', 'FileSystem.undelete'),
  'shoal fs expunge': shoal(files.trash, 'fs expunge', 'FileSystem.expunge'),
  'shoal fs quota': shoal(files.directory, 'fs quota %', 'FileSystem.quota'),
  'shoal fs snapshot create': shoal(
    files.directoryForSnapshot,
    'fs snapshot create % s',
    'FileSystem.createSnapshot',
  ),
  'shoal fs snapshot list': shoal(files.snapshots, 'fs snapshot list %', 'FileSystem.snapshots'),
  'shoal fs snapshot rename': shoal(files.snapshot, 'fs snapshot rename % s t', 'FileSystem.renameSnapshot'),
  'shoal fs snapshot delete': shoal(files.snapshot, 'fs snapshot delete % s', 'FileSystem.deleteSnapshot'),
  'shoal fs df': shoal(files.directory, 'fs df', 'Mesh.report'),
  'shoal fs fsck': shoal(files.directory, 'fs fsck % --files --blocks --locations', 'FileSystem.fsck'),
  'shoal fs verify': shoal(files.file, 'fs verify %', 'FileSystem.verify'),
  'shoal fs verify: files': shoal(files.smallFiles, 'fs verify %', 'FileSystem.verify: files'),

  'shoal sql': sql('table', 'Mesh.sql'),
  'shoal sql: CSV': sql('csv', 'Table.bytes'),
  'shoal sql: TSV': sql('tsv', 'Table.bytes'),
  'shoal sql: JSON': sql('json', 'Table.bytes: JSON'),
  'shoal sql: JSON lines': sql('jsonl', 'Table.bytes: JSON'),
  'shoal sql: Parquet': sql('parquet', 'Table.bytes: Parquet'),
  'shoal sql: --out': on(
    rows.table,
    (name, lab) => lab.shoal('sql', `from ${name}`, '--out', lab.path()),
    'Table.saveAsParquet',
  ),
  'shoal sql: columns': on(
    rows.wideTable,
    (name, lab) => lab.shoal('sql', `from ${name}`),
    'Mesh.sql: columns',
  ),
  'shoal sql: script': on(rows.script, (text, lab) => lab.shoalWithInput(text, 'sql'), 'Mesh.execute'),
  'shoal types': shoal(rows.tables, 'types', 'Mesh.sql: SHOW ALL TABLES'),
  'shoal repl': on(rows.script, (text, lab) =>
    lab.shoalWithInput(
      text
        .split('\n')
        .map((line, at) => `const v${at} = ${JSON.stringify(line)}\n`)
        .join(''),
      'repl',
    ),
  ),

  'shoal run': shoal(state.rowsProgram, 'run %', 'RDD.collect'),
  'shoal run: --print': shoal(state.rowsProgram, 'run --print %'),
  'shoal submit': shoal(state.printingProgram, 'submit --wait %'),
  'shoal jobs': shoal(state.jobs, 'jobs', 'Mesh.jobs'),
  'shoal job': shoal(state.endedJob, 'job % --timeline', 'Mesh.jobHistory'),
  'shoal job: --events': shoal(state.endedJob, 'job % --events', 'Mesh.jobEvents'),
  'shoal job: --output': shoal(state.endedRun, 'job % --output', 'Mesh.runOutput'),
  'shoal job result': shoal(jobWithResult, 'job result %', 'DetachedJob.result: as text'),
  'shoal schedule': shoal(state.schedules, 'schedule', 'Mesh.schedules'),
  'shoal schedule list': shoal(state.schedules, 'schedule list', 'Mesh.schedules'),
  'shoal schedule export': shoal(state.schedules, 'schedule export LOCAL'),
  'shoal schedule import': shoal(state.exportedSchedules, 'schedule import --overwrite %'),
  'shoal streams': shoal(streamName, 'streams', 'Mesh.streams'),
  'shoal streams files': shoal(streamName, 'streams files --all %', 'Mesh.streamFiles'),
  'shoal streams skip': on(
    state.stream,
    ({ name, waiting }, lab) => lab.shoal('streams', 'skip', name, waiting),
    'Mesh.skipStreamFile',
  ),
  'shoal streams retry': on(
    state.streamWithSkippedFile,
    ({ name, waiting }, lab) => lab.shoal('streams', 'retry', name, waiting),
    'Mesh.retryStreamFile',
  ),
  'shoal streams remove': shoal(streamName, 'streams remove %', 'Mesh.removeStream'),
  'shoal status': shoal(files.directory, 'status', 'Mesh.status'),
  'shoal report': shoal(files.directory, 'report', 'Mesh.report'),
  'shoal plan': shoal(files.directory, 'plan --if-peer-dies p1', 'Mesh.planIfPeerDies'),
  'shoal logs': shoal(state.logLines, 'logs -n %'),
  'shoal chaos check': shoal(state.history, 'chaos check --model register %'),
  'shoal recover': on(state.stoppedPeer, (name, lab) =>
    lab.shoal('recover', '--inspect', join(MESH_DIRECTORY, 'peers', name)),
  ),
  'shoal up': shoal(state.stoppedPeer, 'up'),
  'shoal start': shoal(state.stoppedPeer, 'start %'),
}
