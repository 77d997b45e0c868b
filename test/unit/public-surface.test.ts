import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { commandSurface } from '../../scripts/surface/commands.ts'
import { librarySurface } from '../../scripts/surface/library.ts'
import { complaint, released, SurfaceList } from '../../scripts/surface/list.ts'
import { program } from '../../src/cli/main.ts'

/** docs/reference/compatibility.md: the public API stays stable. Command output is checked in test/e2e/releases/stored-mesh-0.3.slow.test.ts. */

test('the library keeps every released API, and its surface list includes all additions', () => {
  expect(complaint('library', librarySurface(fileURLToPath(new URL('../..', import.meta.url))))).toBe('')
})

test('the CLI keeps every released command and option, and its surface list includes all additions', () => {
  expect(complaint('commands', commandSurface(program()))).toBe('')
})

test('released entries stay on a surface list until dropped explicitly; unreleased ones follow the code', () => {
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
