import { badContent } from '../../../base/content/bad-content.ts'
import type { TolerantText } from '../../plan/plan.ts'
import type { RangeDrops } from '../../shared/drop-report.ts'
import type { Block } from '../../task/blocks/block.ts'
import { folderColumns, pathColumns } from '../../io/formats/folder-columns.ts'
import { jsonOfLine, jsonOfLines } from '../../io/formats/json-line.ts'
import { isRecord } from '../../io/formats/schema/row-schema.ts'
import type { TaskContext } from '../task-context.ts'

type JsonSource = NonNullable<TolerantText['json']>

/** Parses the texts of one file, for sources of JSON lines that need to know the file. */
export function jsonOfBlocks(
  task: TaskContext,
  path: string,
  json: JsonSource,
  drops: RangeDrops | undefined,
): (block: Block) => unknown[] {
  const dropping = jsonOfLines(json, drops)
  const { added, check } = pathColumns(
    path,
    json.isImplicit === true ? { ...json, folderColumns: false } : json,
  )
  const option = json.filename === undefined ? 'folderColumns' : 'filename'
  const implicit = json.isImplicit === true ? Object.entries(folderColumns(path)) : []
  return block => {
    const rows = json.isStrict === true ? strictRows(task, json, block) : dropping(block.text)
    for (const [name, value] of implicit)
      for (const row of rows) if (isRecord(row) && !Object.hasOwn(row, name)) row[name] = value
    if (added === undefined) return rows
    for (const row of rows) {
      if (!isRecord(row))
        throw badContent(path, `a line is not a JSON object, so { ${option} } cannot add to it`)
      check(name => Object.hasOwn(row, name))
      Object.assign(row, added)
    }
    return rows
  }
}

function strictRows(task: TaskContext, json: JsonSource, block: Block): unknown[] {
  const parse = jsonOfLine(json)
  let position = 0
  try {
    return block.text.split('\n').flatMap(line => {
      position += line.length + 1
      return parse(line.endsWith('\r') ? line.slice(0, -1) : line)
    })
  } catch (error) {
    // Record the position as a generated loop would, so that the error names the line.
    block.failedAt = position
    task.failedIn(block)
    throw error
  }
}
