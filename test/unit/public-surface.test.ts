import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { commandSurface } from '../../scripts/surface/commands.ts'
import { librarySurface } from '../../scripts/surface/library.ts'
import { complaint, released, SurfaceList } from '../../scripts/surface/list.ts'
import { program } from '../../src/cli/main.ts'

/** docs/reference/compatibility.md: what programs and scripts use stays. What commands print is in test/e2e/releases/compatibility.test.ts. */

test('the library has all that a release had, and its list names what is new', () => {
  expect(complaint('library', librarySurface(fileURLToPath(new URL('../..', import.meta.url))))).toBe('')
})

test('the commands have all words and options that a release had, and their list names what is new', () => {
  expect(complaint('commands', commandSurface(program()))).toBe('')
})

test('what a release had stays on the list until somebody drops it by name; what is newer comes and goes', () => {
  const list = new SurfaceList('RDD.map(_)\nRDD.old(_)\nRDD.draft(_) (unreleased)\n')
  const present = ['RDD.new(_)', 'RDD.map(_)']
  expect(list.lost(present)).toEqual(['RDD.old(_)'])
  expect(list.outdated(present)).toEqual(['new: RDD.new(_)', 'gone: RDD.draft(_)'])
  const kept = 'RDD.map(_)\nRDD.new(_) (unreleased)\nRDD.old(_)\n'
  expect(list.updated(present)).toBe(kept)
  expect(list.updated(present, ['RDD.map(_)'])).toBe(kept)
  expect(list.updated(present, ['RDD.old(_)'])).toBe('RDD.map(_)\nRDD.new(_) (unreleased)\n')
  expect(released(kept)).toBe('RDD.map(_)\nRDD.new(_)\nRDD.old(_)\n')
})
