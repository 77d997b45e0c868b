import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { TerminalSession } from '../../support/cli/terminal-session.ts'

/** Sets the title, hides the text that follows, and begins a sequence of eight bits. */
const NAME = 'a\x1b]0;title\x07\x1b[8m\x9bz'
const SHOWN = String.raw`a\x1b]0;title\x07\x1b[8m\u009bz`
const PATH = `/names/${NAME}`

const cli = new CliMesh('cli-control-characters')
const { cwd } = cli

beforeAll(async () => {
  await cli.up('--peers', '1', '--workers', '1', '--no-http')
  await writeFile(join(cwd, NAME), NAME)
  await cli.json('fs', 'put', NAME, PATH, '--parents')
  await cli.json('fs', 'mkdir', `${PATH}.d`)
  const job = `export default mesh => {
    process.emitWarning(${JSON.stringify(NAME)})
    return mesh.range(1).map(n => console.log(n)).count({ name: ${JSON.stringify(NAME)} })
  }`
  await writeFile(join(cwd, 'job.mjs'), job)
})

afterAll(() => cli[Symbol.asyncDispose]())

async function onTerminal(...args: string[]): Promise<string> {
  await using terminal = new TerminalSession(args, { cwd, env: { NO_COLOR: '', FORCE_COLOR: '1' } })
  await terminal.exitCode()
  await terminal.expect(/title/)
  return terminal.written
}

function expectEscaped(written: string): void {
  expect(written).toContain(SHOWN)
  for (const sequence of ['\x1b]', '\x07', '\x1b[8m', '\x9b']) expect(written).not.toContain(sequence)
}

test.each([
  ['a table', ['fs', 'ls', '/names']],
  ['bare paths', ['fs', 'find', '/names']],
  ['a message', ['fs', 'put', NAME, `/${NAME}`]],
  ['an error', ['fs', 'put', NAME, PATH]],
  ['a usage error', [NAME]],
])('a name in %s reaches the terminal escaped', async (_what, args) => {
  expectEscaped(await onTerminal(...args))
})

test('a job name and a warning reach the terminal escaped', async () => {
  expectEscaped(await onTerminal('run', 'job.mjs'))
  expectEscaped(await onTerminal('jobs'))
})

test("the command's own colours surround an escaped name", async () => {
  expect(await onTerminal('fs', 'ls', '/names')).toContain(`\x1b[34m${SHOWN}.d/\x1b[39m`)
})

test('contents, JSON and piped paths are exact', async () => {
  expect((await cli.run('fs', 'cat', '/names/*z')).stdout).toBe(NAME)
  expect(await cli.json('fs', 'stat', '/names/*z')).toMatchObject({ path: PATH })
  expect((await cli.run('fs', 'find', '/names', '-type', 'f')).stdout).toBe(`${PATH}\n`)
})
