import { expect, test } from 'vitest'
import { staleNote } from '../../../src/cli/attached.ts'

test('the note on a stale read gives the last known log entry and its age', () => {
  expect(staleNote({ index: 812, ageMs: 2_300 })).toMatch(/log entry 812\b.*2\.3 ?s ago/)
  expect(staleNote({ index: 7 })).toMatch(/log entry 7\b.*not caught up with a leader since it started/)
})
