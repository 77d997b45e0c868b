import type { Command } from 'commander'
import { expect, test, vi } from 'vitest'
import { program } from '../../../src/cli/main.ts'

const root = program()

function child(parent: Command, name: string): Command {
  return parent.commands.find(command => command.name() === name)!
}

/** The sections of a help text that list commands, 80 columns wide: each is a heading and its lines. */
function sections(command: Command): string[][] {
  command.configureOutput({ getOutHelpWidth: () => 80, getOutHasColors: () => false })
  const blocks = command.helpInformation().trimEnd().split('\n\n')
  return blocks
    .slice(blocks.findIndex(block => block.startsWith('Options:')) + 1)
    .map(block => block.split('\n'))
}

test('shoal --help lists the commands in a few small groups', () => {
  const groups = sections(root)
  expect(groups.length).toBeLessThanOrEqual(6)
  expect(groups.map(([heading]) => heading)).not.toContain('Commands:')
  for (const [, ...lines] of groups) expect(lines.length).toBeLessThanOrEqual(8)
  expect(groups[0]!.slice(0, 2)).toEqual([
    'Start and stop:',
    expect.stringMatching(/^ {2}up +Start a mesh on this machine$/),
  ])
})

test.each([
  ['shoal', root],
  ['shoal fs', child(root, 'fs')],
])('%s --help has one line for each command', (_name, command) => {
  const lines = sections(command).flatMap(([, ...rest]) => rest)
  const names = lines.map(line => /^ {2}(\w+) +\S/.exec(line)?.[1])
  expect(names.filter(name => name !== 'help')).toEqual(
    command.commands.map(each => each.name()).filter(name => name !== 'help'),
  )
})

test("a command's full description appears only in its own help", () => {
  expect(root.helpInformation()).not.toContain('replica placement')
  expect(child(root, 'up').helpInformation()).toMatch(/replica\s+placement/)
})

/** What `shoal help` prints to stdout. */
async function help(...words: string[]): Promise<string> {
  using stdout = vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  using _stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  await program().parseAsync(['help', ...words], { from: 'user' })
  return stdout.mock.calls.map(([text]) => text).join('')
}

test.each(['NO_QUORUM', 'no_quorum', 'No-Quorum'])('shoal help %s explains the error', async code => {
  expect(await help(code)).toMatch(/^NO_QUORUM: No leader .*\n\nWhat to do: Restart .*\n\nRetry: Yes/s)
})

test('shoal help shows commands, and mentions error codes', async () => {
  expect(await help()).toContain('`shoal help CODE`')
  expect(await help('fs', 'snapshot', 'create')).toMatch(/^Usage: shoal fs snapshot create /)
})

test.each([
  ['NO_QORUM', 'The nearest names are: NO_QUORUM.'],
  ['stauts', 'status'],
  ['put', 'are: fs put'],
  ['fs mkdri', 'are: fs mkdir'],
  ['constructor', '`shoal help` lists the commands.'],
])('shoal help %s fails with advice', async (topic, advice) => {
  await expect(help(...topic.split(' '))).rejects.toThrow(`there is no command or error code '${topic}'`)
  await expect(help(...topic.split(' '))).rejects.toThrow(advice)
})
