import { describe, expect, it } from 'vitest'
import { limitOf, modeOf, ownerOf } from '../../../src/cli/files/admin.ts'
import { byteLine } from '../../../src/cli/terminal/byte-progress.ts'

describe('arguments of quota, chmod and chown', () => {
  it('quota limits accept the unit suffixes of HDFS', () => {
    expect(['0', '1000', '1k', '10G', '2t'].map(text => limitOf('--bytes', text))).toEqual([
      0,
      1000,
      1024,
      10 * 2 ** 30,
      2 ** 41,
    ])
    expect(limitOf('--bytes', 'none')).toBeNull()
    for (const text of ['', '-1', '1.g', '10x', 'k', '9999999999p'])
      expect(() => limitOf('--bytes', text), text).toThrow(/^--bytes: it is a number such as/)
  })

  it('a space quota accepts sizes such as 1.5GiB, and a name quota does not', () => {
    const sizes = ['1.5GiB', '10gb', '512 MB', '7b', '1p']
    expect(sizes.map(text => limitOf('--bytes', text))).toEqual([
      1.5 * 2 ** 30,
      10 * 2 ** 30,
      2 ** 29,
      7,
      2 ** 50,
    ])
    expect(limitOf('--names', '2k')).toBe(2048)
    for (const text of ['1.5', '10gb']) expect(() => limitOf('--names', text), text).toThrow(/^--names: /)
  })

  it('modes are octal', () => {
    expect(['644', '0755', '1777'].map(modeOf)).toEqual([0o644, 0o755, 0o1777])
    for (const text of ['8', '64', 'rwx', '99999', '888']) expect(() => modeOf(text), text).toThrow(/octal/)
  })

  it('owners are a user, a group, or both', () => {
    expect(ownerOf('ada')).toEqual({ owner: 'ada' })
    expect(ownerOf('ada:staff')).toEqual({ owner: 'ada', group: 'staff' })
    expect(ownerOf(':staff')).toEqual({ group: 'staff' })
    for (const text of ['', ':', 'a:b:c']) expect(() => ownerOf(text), text).toThrow(/OWNER:GROUP/)
  })
})

it('the speed of a resumed transfer excludes bytes that were transferred earlier', () => {
  expect(byteLine('f', 6_000, 10_000, 1_000, 4_000)).toMatch(/ 60% .* 2\.0 KiB\/s, 2\.0 s left$/)
  expect(byteLine('f', 4_000, 10_000, 1_000, 4_000)).toMatch(/ 40% .* 0 B\/s$/)
})
