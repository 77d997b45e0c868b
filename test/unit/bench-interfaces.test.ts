import { describe, expect, it } from 'vitest'
import { CASES } from '../../scripts/bench/interfaces/all-cases.ts'
import { BASELINES } from '../../scripts/bench/interfaces/baselines.ts'
import { interfaceOf } from '../../scripts/bench/interfaces/case.ts'
import { interfaceNames } from '../../scripts/bench/interfaces/names.ts'
import { UNMEASURED } from '../../scripts/bench/interfaces/unmeasured.ts'

describe('bench -- interfaces', () => {
  it('has either a case or a reason for each command, route, action, source and sink, and for nothing else', () => {
    const measured = new Set(Object.keys(CASES).map(interfaceOf))
    const listed = [...measured, ...Object.values(UNMEASURED).flat()]
    expect(listed.toSorted()).toEqual(interfaceNames().toSorted())
  })

  it('has each baseline that a case names', () => {
    const named = Object.values(CASES).flatMap(({ baseline }) => baseline ?? [])
    expect(named.filter(name => !(name in CASES || name in BASELINES))).toEqual([])
  })
})
