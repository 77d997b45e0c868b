import { hasCode } from '../../../base/errors.ts'
import { isWideEncoding } from '../../../base/content/text-bytes.ts'
import { isSavedFile } from '../../../rdd/io/formats/csv/csv-structure.ts'
import type { InputSplit } from '../../planner/steps/relation.ts'
import { csvColumns, type HeaderGroup } from './csv-columns.ts'
import { structureOf } from './file-structure.ts'
import { checkDeclaredNames, declaredDialect } from './declared-dialect.ts'
import {
  blockSplits,
  inspectEach,
  splitAcross,
  type InspectionContext,
  type InspectionResult,
} from '../files/file-inspection.ts'
import { longRecordSizes } from '../files/long-records.ts'
import { HEAD_BYTES, headOf, sampleOf } from '../files/text-sample.ts'

/** How much of each file is retained after its first line, until the files are grouped by header. */
const RETAINED_HEAD_CHARS = 8_192

/** Infers once for all files that have the same header, so that all tasks read by the same rules and types. */
export async function csvTable(context: InspectionContext): Promise<InspectionResult | undefined> {
  const { files, options } = context
  const heads = await inspectEach(context, HEAD_BYTES, async file => {
    const head = await headOf(file, 'csv', options.encoding)
    return head.slice(0, head.indexOf('\n') + RETAINED_HEAD_CHARS)
  })
  const groups: HeaderGroup[] = []
  const readingOf = files.map(() => -1)
  for (let left = [...files.keys()].filter(index => heads[index]!.trim() !== ''); left.length > 0;) {
    const group = await groupOfFirst(left, heads, context)
    for (const index of group.files) readingOf[index] = groups.length
    groups.push(group)
    left = left.filter(index => readingOf[index]! < 0)
  }
  if (groups.length === 0) return undefined
  checkDeclaredNames(groups, options)
  const typed = await csvColumns(groups, context).catch(async (error: unknown) => {
    if (!hasCode(error, 'BAD_CONTENT')) throw error
    // The fault may be in any file of a sample. The task that reads that file names it.
    for (const group of groups) {
      const wanted = { format: 'csv', form: group.form, rows: options.sampleRows } as const
      group.sample = { ...(await sampleOf([files[group.files[0]!]!], context, wanted)), isComplete: false }
    }
    return await csvColumns(groups, context)
  })
  const samples = groups.map(({ sample }) => sample)
  return {
    ...typed,
    ...longRecordSizes(samples, 'csv', typed.columns),
    readingOf,
    splits: files.flatMap((file, index) => {
      const quoting = groups[readingOf[index]!]?.quoting
      if (quoting === undefined) return []
      // Blocks were split assuming standard quoting. If that was wrong, DuckDB reports an unclosed quote.
      const mayCut = !file.packed && file.cut !== 'binary' && !isWideEncoding(options.encoding)
      const isLenient = options.passed.has('ignore_errors') || options.passed.has('strict_mode')
      const isSure = quoting.quote === '' || (file.cut === 'csv' && quoting.quote + quoting.escape === '""')
      const hasOpenLine =
        file.blocks.length > 1 &&
        heads[index]!.split('\n')
          .slice(0, -1)
          .some(line => line.split(quoting.quote).length % 2 === 0)
      const splits = blockSplits(file, index, mayCut && (isSure || !(isLenient || hasOpenLine)))
      return options.footerLines ? withWholeFooter(splits) : splits
    }),
  }
}

/** A footer may begin in the second-to-last block. */
function withWholeFooter(splits: readonly InputSplit[]): InputSplit[] {
  const [before, last] = splits.slice(-2)
  return before && last
    ? [...splits.slice(0, -2), splitAcross([before, last], before.start, last.end)]
    : [...splits]
}

async function groupOfFirst(
  left: readonly number[],
  heads: readonly string[],
  context: InspectionContext,
): Promise<HeaderGroup> {
  const first = left[0]!
  const file = context.files[first]!
  const structure = await structureOf(file, context)
  const sniff = async (files: number[]): Promise<HeaderGroup> => {
    const sample = await sampleOf(
      files.map(index => context.files[index]!),
      context,
      { format: 'csv', form: structure.form, rows: context.options.sampleRows },
    )
    return {
      ...(await declaredDialect(file.path, structure, sample, context)),
      path: file.path,
      sample,
      files,
    }
  }
  const keyOf = (index: number): string =>
    JSON.stringify([heads[index]!.split('\n', structure.headLines), isSavedFile(context.files[index]!.path)])
  const key = keyOf(first)
  const files = left.filter(index => keyOf(index) === key)
  try {
    return await sniff(files)
  } catch (error) {
    if (files.length === 1 || !hasCode(error, 'BAD_CONTENT')) throw error
    // If a later file is malformed, the task that reads it reports the file and line.
    const alone = await sniff([first])
    return { ...alone, files, sample: { ...alone.sample, isComplete: false } }
  }
}
