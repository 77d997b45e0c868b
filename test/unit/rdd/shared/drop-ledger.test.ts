import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { DropLedger } from '../../../../src/rdd/shared/drop-ledger.ts'
import { emptyReport, RangeDrops, type DropReport } from '../../../../src/rdd/shared/drop-report.ts'

/** The report of a task that read `read` lines of a partition. True stands for a malformed line. */
function reportOf(lines: readonly boolean[], partition: number, read: number): DropReport {
  const report = emptyReport('source', partition)
  const drops = new RangeDrops(report, {}, 0, '/a')
  for (const isBad of lines.slice(0, read)) {
    drops.lines++
    if (isBad) drops.dropRecord(drops.lines, 'bad', '')
  }
  if (read >= lines.length) drops.end()
  return report
}

test('duplicate and partial reports, in any order, count each malformed line of the file once', async () => {
  const file = fc.array(fc.array(fc.boolean(), { maxLength: 50, size: 'max' }), {
    minLength: 1,
    maxLength: 5,
  })
  await fc.assert(
    fc.property(file, fc.array(fc.tuple(fc.nat(), fc.nat(60))), (partitions, reads) => {
      const ledger = new DropLedger(partitions.map((_, at) => [{ path: '/a', beginsFile: at === 0 }]))
      const bad = partitions.flat().flatMap((isBad, at) => (isBad ? [at + 1] : []))
      const lines = (): number[] => ledger.summary().examples.map(({ line }) => line)
      for (const [some, read] of reads) {
        const partition = some % partitions.length
        ledger.add(reportOf(partitions[partition]!, partition, read))
        ledger.assertInvariants()
        expect(lines()).toEqual(bad.slice(0, lines().length))
      }
      for (const partition of ledger.unread())
        ledger.add(reportOf(partitions[partition]!, partition, Infinity))
      expect([ledger.count, lines()]).toEqual([bad.length, bad.slice(0, 20)])
    }),
  )
})
