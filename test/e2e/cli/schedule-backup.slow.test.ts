import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connectToSubmit, type Submitter } from '../../../src/node/submit.ts'
import { endOf, printed, SubmitProject } from '../../support/cli/submit-project.ts'
import type { LocalCluster } from '../../support/cluster/local-cluster.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const [source, target] = [useCluster(1, { workers: 1 }), useCluster(1, { workers: 1 })]
const { signal } = new AbortController()
const DEFAULTS = { names: [], values: { TOKEN: 'new', OTHER: 'other' }, paused: false, overwrite: false }

let project: SubmitProject
let from: Submitter
let to: Submitter
let backup: string
let submitted: string

function connect(cluster: LocalCluster): Promise<Submitter> {
  const [{ addresses, dataDirectory }] = cluster.running()
  return connectToSubmit({ peer: addresses[0], keyFile: join(dataDirectory, 'mesh.key') })
}

function copyOfBackup(name: string): string {
  const copy = join(project.directory, name)
  cpSync(backup, copy, { recursive: true })
  return copy
}

beforeAll(async () => {
  project = new SubmitProject(source(), {
    'report.ts': `import word from 'word'
      console.log(word, process.argv.slice(2).join(), process.env.TOKEN, process.env.OTHER, new Date(0).getHours())`,
    'legacy.js': '',
  })
  project.install('word', { main: 'index.js' }, { 'index.js': `module.exports = 'packaged'` })
  ;[from, to, backup] = [await connect(source()), await connect(target()), join(project.directory, 'backup')]
  const times = ['--schedule', '0 3 29 2 *', '--time-zone', 'Asia/Tokyo']
  const options = ['--env', 'TOKEN=s3cret', '--retries', '2', '--memory', '1g', '--timeout', '90m']
  submitted = await project.submit('report.ts', 'north', '--name', 'report', ...times, ...options)
  // Only the command refuses this timetable, which earlier releases have stored.
  const entry = join(project.directory, 'legacy.js')
  const files = { entry, files: new Set([entry]), imported: new Map(), links: new Map() }
  const legacy = { name: 'legacy', cron: '0 3 * * ? *', timeZone: 'BST', args: [] }
  await from.submit({ ...files, ...legacy, runtimeEnv: { envVars: { OTHER: 's3cret' } } }, { signal })
  await from.changeSchedule('legacy', 'pause')
  expect(await project.shoal(['schedule', 'export', 'backup'])).toMatchObject({
    stdout: 'exported 2 schedules to backup\n',
    stderr: expect.stringContaining('needs the values of OTHER, TOKEN'),
  })
})

afterAll(async () => {
  await Promise.all([from, to].map(mesh => mesh[Symbol.asyncDispose]()))
  project[Symbol.dispose]()
})

async function emptyTarget(): Promise<void> {
  for (const { name } of await to.schedules()) await to.changeSchedule(name, 'remove')
}

test('submit prints the next three times in the zone of the schedule', () => {
  expect(submitted).toMatch(/next at(\n {2}\w+day,? 29 February \d{4} at 03:00:00 GMT\+9){3}$/)
})

test('an export to a URL is refused, and does not become a local folder', async () => {
  expect(await project.shoal(['schedule', 'export', 's3://backup/schedules'])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('is a local folder'),
  })
})

test('an export has the fields of version 1, and neither the values of variables nor their key', () => {
  const text = readFileSync(join(backup, 'schedules.json'), 'utf8')
  expect(text).not.toContain('s3cret')
  const hash = expect.stringMatching(/^[0-9a-f]{64}$/)
  expect(JSON.parse(text)).toMatchObject({ version: 1 })
  expect(JSON.parse(text).schedules[1]).toEqual({
    name: 'report',
    cron: '0 3 29 2 *',
    timeZone: 'Asia/Tokyo',
    isPaused: false,
    retries: 2,
    memoryBytes: 2 ** 30,
    variables: ['TOKEN'],
    program: {
      file: join(project.directory, 'report.ts'),
      args: ['north'],
      packages: [{ name: 'word', root: join(project.directory, 'node_modules/word') }],
      named: { files: [], packages: [] },
      timeoutMs: 5_400_000,
    },
    manifest: hash,
    archives: [hash, hash],
  })
})

test('a mesh with another key runs the imported program, with only its own variables', async () => {
  await emptyTarget()
  using elsewhere = new SubmitProject(target(), {})
  const args = ['schedule', 'import', backup, '--env', 'TOKEN', '--env', 'OTHER=other']
  expect((await elsewhere.shoal(args, { TOKEN: 'new' })).stdout).toMatch(/legacy .* BST +paused.*\nreport /)
  await using mesh = await target().connect()
  const id = await mesh.triggerSchedule('report')
  await endOf(mesh, id)
  expect((await printed(mesh, id, /.+/))[0]).toBe('packaged north new undefined 9')

  const again = join(project.directory, 'again')
  await to.backup.export(again, signal)
  const [first, second] = [backup, again].map(each => readFileSync(join(each, 'schedules.json'), 'utf8'))
  expect(second).toBe(first)
  await mesh.changeSchedule('legacy', 'resume')
  expect((await mesh.schedules())[0].nextMs).toBeGreaterThan(0)
})

test('an import takes the named schedules, can pause them, and replaces one only on request', async () => {
  await emptyTarget()
  const options = { ...DEFAULTS, names: ['report'] }
  const [first] = await to.backup.import(backup, options, signal)
  await expect(to.backup.import(backup, DEFAULTS, signal)).rejects.toThrow('to replace the schedule report')
  await to.backup.import(backup, { ...options, overwrite: true, paused: true }, signal)
  const [second, ...others] = await to.schedules()
  expect([second.cron, second.nextMs, others]).toEqual(['0 3 29 2 *', undefined, []])
  expect(second.program.id).not.toBe(first.program.id)
})

test('an import with wrong options or a damaged folder restores nothing', async () => {
  await emptyTarget()
  const refusal = (folder: string, options = {}) =>
    expect(to.backup.import(folder, { ...DEFAULTS, ...options }, signal)).rejects
  await refusal(backup, { values: { OTHER: '' } }).toThrow('give TOKEN for report')
  await refusal(backup, { names: ['legacy', 'none'] }).toThrow('none: the export has no such')
  await refusal(project.directory).toThrow('cannot read the local file')

  const copy = copyOfBackup('damaged')
  const index = join(copy, 'schedules.json')
  const text = readFileSync(index, 'utf8')
  for (const [changed, message] of [
    [text.slice(0, 100), 'it is not JSON'],
    [text.replace('"version": 1', '"version": 2'), 'a newer Shoal'],
    [text.replace('"manifest": "', '"manifest": "../'), 'schedules[0].manifest'],
    [text.replace('0 3 29 2 *', '0 3 30 2 *'), 'is never due'],
  ]) {
    writeFileSync(index, changed)
    await refusal(copy).toThrow(message)
  }
  writeFileSync(index, text)
  const archive = join(copy, 'packages', JSON.parse(text).schedules[1].archives[0])
  writeFileSync(archive, 'other bytes')
  await refusal(copy).toThrow('it is damaged')
  rmSync(archive)
  await refusal(copy).toThrow('cannot read the local file')
  expect(await to.schedules()).toEqual([])
})

test('a repeated export repairs and prunes its packages, but an empty mesh does not replace it', async () => {
  await emptyTarget()
  const copy = copyOfBackup('repeated')
  const packages = join(copy, 'packages')
  await expect(to.backup.export(copy, signal)).rejects.toThrow('the mesh has none')
  await to.backup.import(copy, { ...DEFAULTS, names: ['report'] }, signal)
  for (const name of [...readdirSync(packages), 'notes.txt']) writeFileSync(join(packages, name), 'text')
  const [{ manifest, archives }] = await to.backup.export(copy, signal)
  expect(new Set(readdirSync(packages))).toEqual(new Set([manifest, ...archives, 'notes.txt']))
  expect(await to.backup.import(copy, { ...DEFAULTS, overwrite: true }, signal)).toHaveLength(1)
})
