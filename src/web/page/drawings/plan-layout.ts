import type { Stage } from '../model/replay.ts'
import { shorten } from '../model/format.ts'
import { xy } from './shapes.ts'

/** [maximum task count, square size]. A larger stage gets a progress bar. */
const SQUARES = [
  [24, 12],
  [60, 9],
  [250, 6],
  [900, 3],
] as const
const BOX_WIDTH_MIN = 140

export interface StageBox {
  stage: Stage
  x: number
  y: number
  width: number
  height: number
  /** Its operators. */
  lines: string[]
  /** Side of a task's square, or 0 for a progress bar. */
  square: number
  /** From one square to the next. */
  pitch: number
  columns: number
  /** Where the squares begin, below `y`. */
  top: number
}

export interface PlanLayout {
  height: number
  boxes: StageBox[]
  edges: { from: Stage; d: string }[]
}

/** Stages from left to right; from top to bottom where they would be too narrow. */
export function planLayout(stages: readonly Stage[], width: number): PlanLayout {
  const depths = new Map<number, number>()
  // Parents have lower numbers.
  for (const { id, parents } of stages)
    depths.set(id, Math.max(-1, ...parents.map(parent => depths.get(parent) ?? 0)) + 1)
  const levels = [...Map.groupBy(stages, ({ id }) => depths.get(id)).values()]
  const isUpright = width / levels.length < BOX_WIDTH_MIN + 30
  const boxes = isUpright ? downwards(levels, width - 4) : sideways(levels, width - 4)
  const byId = new Map(boxes.map(each => [each.stage.id, each]))
  const edges = boxes.flatMap(to =>
    to.stage.parents
      .flatMap(id => byId.get(id) ?? [])
      .map(from => ({ from: from.stage, d: edge(from, to, isUpright) })),
  )
  return { boxes, edges, height: Math.ceil(Math.max(0, ...boxes.map(({ y, height }) => y + height))) + 2 }
}

function downwards(levels: readonly Stage[][], availableWidth: number): StageBox[] {
  const abreast = Math.max(1, Math.floor(availableWidth / BOX_WIDTH_MIN))
  const rows = levels.flatMap(level => [...Map.groupBy(level, (_, at) => Math.floor(at / abreast)).values()])
  let y = 2
  return rows.flatMap(row => {
    const width = (availableWidth + 10) / row.length - 10
    const boxes = row.map((stage, at) => boxOf(stage, 2 + at * (width + 10), y, width))
    y += Math.max(...boxes.map(({ height }) => height)) + 26
    return boxes
  })
}

function sideways(levels: readonly Stage[][], availableWidth: number): StageBox[] {
  const width = (availableWidth + 44) / levels.length - 44
  const columns = levels.map((level, at) => level.map(stage => boxOf(stage, 2 + at * (width + 44), 0, width)))
  const heightOf = (column: readonly StageBox[]): number =>
    column.reduce((sum, { height }) => sum + height + 14, 0)
  const highest = Math.max(...columns.map(heightOf))
  for (const column of columns) {
    let y = 2 + (highest - heightOf(column)) / 2
    for (const each of column) {
      each.y = y
      y += each.height + 14
    }
  }
  return columns.flat()
}

function boxOf(stage: Stage, x: number, y: number, width: number): StageBox {
  const lines = wrap(stage.label, Math.floor((width - 20) / 6.6))
  const square = SQUARES.find(([tasks]) => stage.tasks <= tasks)?.[1] ?? 0
  const pitch = square + (square > 6 ? 3 : 1)
  const columns = Math.max(1, Math.floor((width - 18) / pitch))
  const top = 31 + lines.length * 15
  const height = top + (square === 0 ? 12 : Math.ceil(stage.tasks / columns) * pitch) + 8
  return { stage, x, y, width, height, lines, square, pitch, columns, top }
}

function wrap(label: string, letters: number): string[] {
  const lines: string[] = []
  for (const operator of label.split(/ (?=→)/)) {
    const joined = `${lines.at(-1)} ${operator}`
    if (lines.length > 0 && joined.length <= letters) lines[lines.length - 1] = joined
    else lines.push(shorten(operator, letters))
  }
  return lines
}

function edge(from: StageBox, to: StageBox, isUpright: boolean): string {
  if (isUpright) {
    const [x1, y1, x2] = [from.x + from.width / 2, from.y + from.height, to.x + to.width / 2]
    return `M${xy([x1, y1])}C${xy([x1, y1 + 16])} ${xy([x2, to.y - 16])} ${xy([x2, to.y])}`
  }
  const [x1, y1, y2] = [from.x + from.width, from.y + from.height / 2, to.y + to.height / 2]
  return `M${xy([x1, y1])}C${xy([(x1 + to.x) / 2, y1])} ${xy([(x1 + to.x) / 2, y2])} ${xy([to.x, y2])}`
}
