import { readdirSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { createColors } from 'picocolors'
import { expect, test } from 'vitest'
import { LogFile } from '../../../src/cli/log/log-file.ts'
import { readableLine } from '../../../src/cli/log/log-line.ts'
import { tempFolder } from '../../support/temp-folder.ts'

const linesOf = (path: string): string[] =>
  readFileSync(path, 'utf8')
    .split('\n')
    .filter(line => line !== '')

test('a log on a full disk drops lines, and reports their count once it can write again', async () => {
  await using folder = await tempFolder('log-full')
  const path = join(folder.path, 'peer.log')
  // This device is always full.
  symlinkSync('/dev/full', path)
  const log = new LogFile({ path })
  for (const line of ['a', 'b', 'c']) log.write(`${line}\n`)
  expect(log.dropped).toBe(3)
  rmSync(path)
  log.reopen()
  log.write('d\n')
  log.write('e\n')
  const [lost, ...others] = linesOf(path)
  expect(JSON.parse(lost!)).toMatchObject({ level: 40, dropped: 3 })
  expect(others).toEqual(['d', 'e'])
})

test('a log reopens a new file after it was moved, and rotates at its size limit', async () => {
  await using folder = await tempFolder('log-turn')
  const path = join(folder.path, 'logs', 'peer.log')
  const log = new LogFile({ path, bytesMax: 4 })
  log.write('one\n')
  renameSync(path, `${path}.moved`)
  log.reopen()
  for (const line of ['two', 'three', 'four', 'five', 'six']) log.write(`${line}\n`)
  expect(readdirSync(join(folder.path, 'logs')).toSorted()).toEqual(
    ['', '.1', '.2', '.3', '.moved'].map(end => `peer.log${end}`),
  )
  expect(['.moved', '.3', '.2', '.1', ''].flatMap(end => linesOf(`${path}${end}`))).toEqual([
    'one',
    'three',
    'four',
    'five',
    'six',
  ])
})

test('JSON log lines are formatted for reading, and other lines are left unchanged', () => {
  const colors = createColors(false)
  const time = new Date(2026, 5, 1, 17, 4, 5).getTime()
  const line = JSON.stringify({
    level: 40,
    time,
    peer: 'p3',
    part: 'members',
    name: 'p3',
    msg: 'member dead',
  })
  expect(readableLine(line, 'p1', colors)).toBe('17:04:05 p1 warning: members: member dead  name=p3')
  expect(readableLine(line, undefined, colors)).toBe('17:04:05 warning: members: member dead  name=p3')
  expect(readableLine('    at main (job.ts:1:2)')).toBe('    at main (job.ts:1:2)')
})
