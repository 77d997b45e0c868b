import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { shoal, type CommandResult } from '../../support/cli/cli-process.ts'
import { TerminalSession } from '../../support/cli/terminal-session.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Command-line conventions that users expect without reading the docs. */

const mesh = new CliMesh('habits')
const { cwd } = mesh

async function run(...args: string[]): Promise<CommandResult> {
  return await shoal(args, { cwd })
}

async function file(name: string, text: string): Promise<string> {
  await writeFile(join(cwd, name), text)
  return name
}

beforeAll(async () => {
  await mesh.up('--peers', '3', '--workers', '1')
})
afterAll(() => mesh[Symbol.asyncDispose]())

test('run prints what a job returns: with --print, and on a terminal', async () => {
  const job = await file('squares.mjs', 'export default mesh => mesh.range(3).map(x => x * x).collect()')
  expect(await run('run', job)).toMatchObject({ code: 0, stdout: '' })
  expect(await run('run', '--print', job)).toMatchObject({ code: 0, stdout: '0\n1\n4\n' })
  expect(JSON.parse((await run('run', '--print', '--json', job)).stdout)).toEqual({ result: [0, 1, 4] })
  await using terminal = new TerminalSession(['run', job], { cwd })
  await terminal.expect(/0\s+1\s+4/)
})

test.for([
  [{ CI: 'true' }, false],
  [{ FORCE_COLOR: '0' }, false],
  [{ FORCE_COLOR: '1' }, true],
  [{ FORCE_COLOR: '1', NO_COLOR: '1' }, false],
])('with %j, piped output is coloured: %s', async ([env, isColored]) => {
  const status = await shoal(['status'], { cwd, env })
  const failed = await shoal(['fs', 'cat', '/nowhere'], { cwd, env })
  expect([status.code, failed.code]).toEqual([0, 1])
  expect([status.stdout, failed.stderr].map(text => text.includes('\x1b['))).toEqual([isColored, isColored])
})

test('run does not compute a returned dataset, and prints a one-line notice', async () => {
  const job = await file('lazy.mjs', 'export default mesh => mesh.range(3)')
  const ran = await run('run', '--print', job)
  expect(ran).toMatchObject({ code: 0, stdout: '' })
  expect(ran.stderr).toMatch(/^lazy\.mjs returned a dataset, and no action ran on it: .+\n$/)
})

test('error stacks start in user code, and using a closed mesh reports that it was closed too early', async () => {
  const library = fileURLToPath(new URL('../../../bin/library.js', import.meta.url))
  const program = await file(
    'errors.mjs',
    `import { connect } from ${JSON.stringify(library)}
const told = async work => {
  try { await work() } catch ({ stack }) { console.log(JSON.stringify(stack.split('\\n').slice(0, 2))) }
}
let closed
{
  await using mesh = await connect()
  await told(async () => await mesh.fs.stat('/nowhere'))
  await told(async () => { for await (const _ of mesh.fs.get('/nowhere'));  })
  await told(async () => await mesh.textFile('/nowhere').count())
  await told(async () => await mesh.drain('nobody'))
  await told(async () => await mesh.detachedJob('0/0').result())
  closed = mesh
}
await told(async () => await closed.range(3).count())
await told(async () => await closed.fs.ls('/'))
`,
  )
  const ran = await run('run', program)
  const told = ran.stdout
    .trim()
    .split('\n')
    .map(line => JSON.parse(line) as [string, string])
  expect(told).toHaveLength(7)
  for (const [message, first] of told) expect(first, message).toMatch(/errors\.mjs:\d+:\d+/)
  for (const [message] of told.slice(-2)) expect(message).toMatch(/closed too early: await/)
})

test('run shows the lines of the job that led to an error', async () => {
  const job = await file('lost.mjs', 'export default async mesh => {\n  await mesh.fs.stat("/nowhere")\n}\n')
  const ran = await run('run', job)
  expect(ran.stderr).toMatch(/^error NOT_FOUND: \/nowhere does not exist\n +at .*lost\.mjs:2:\d+/)
})

test('up with a --peers below the size of the mesh warns that all peers keep running', async () => {
  const ran = await run('up', '--peers', '2')
  expect(ran).toMatchObject({ code: 0 })
  expect(ran.stderr).toMatch(/^this mesh has 3 peers, not 2, and all of them run: `shoal drain NAME`/m)
})

test('status --check has distinct exit codes for a healthy, degraded, critical and unreachable mesh', async () => {
  await waitFor('a mesh that is well', async () => (await run('status', '--check')).code === 0)
  mesh.kill('p3')
  const degraded = await waitFor('a degraded mesh', async () => {
    const ran = await run('status', '--check', '--peer', 'p1')
    return ran.code === 3 ? ran : undefined
  })
  expect(degraded.stdout).toMatch(/^degraded\n(.+\n)*.*p3/)
  mesh.kill('p2')
  await waitFor('a critical one', async () => (await run('status', '--check', '--peer', 'p1')).code === 4)
  mesh.kill('p1')
  expect(await run('status', '--check')).toMatchObject({ code: 1 })
})
