import { useMemo } from 'preact/hooks'
import { tasksAt, type Replay, type Stage, type TaskState } from '../model/replay.ts'
import { bytes, listed, whole } from '../model/format.ts'
import { classes, el, stageColor, type Child } from '../parts/el.ts'
import { useWidth } from '../parts/hooks.ts'
import { planLayout, type StageBox } from './plan-layout.ts'
import { box } from './shapes.ts'

const STATES: readonly TaskState[] = ['waiting', 'done', 'running', 'lost']

export interface PlanProps {
  replay: Replay
  atMs: number
  chosen?: number | undefined
  onChoose?: (stage: number) => void
}

/**
 * The stage DAG, with a square per task. An edge's width shows its shuffle size; it is dashed until the parent
 * finishes.
 */
export function Plan({ replay, atMs, chosen, onChoose }: PlanProps): Child {
  const [ref, width] = useWidth()
  const { height, boxes, edges } = useMemo(() => planLayout(replay.stages, width), [replay, width])
  const lines = edges.map(({ from: { id, toMs = Infinity, sums }, d }) => {
    const thickness = Math.min(7, Math.max(1.5, Math.log10(1 + sums.shuffleWriteBytes / 1e4)))
    return el(
      'path.edge',
      { d, class: classes(atMs >= toMs && 'full'), 'stroke-width': thickness },
      el('title', `${bytes(sums.shuffleWriteBytes)} from stage ${id}`),
    )
  })
  const stages = boxes.map(each => {
    const { id } = each.stage
    const tasks = tasksAt(replay, each.stage, atMs)
    const kind = classes(
      stageColor(id),
      tasks.includes('running') && 'running',
      id === chosen && 'chosen',
      onChoose !== undefined && 'choosable',
    )
    return el('g.stage', { class: kind, onClick: () => onChoose?.(id) }, stageBox(each, tasks))
  })
  return el(
    'div.plan',
    { ref },
    el(
      'svg',
      { width, height, role: 'img', 'aria-label': replay.stages.map(describe).join(' ') },
      lines,
      stages,
    ),
  )
}

function stageBox(
  { stage, x, y, width, height, lines, square, pitch, columns, top }: StageBox,
  tasks: readonly TaskState[],
): Child {
  const done = tasks.filter(state => state === 'done').length
  const shapeOf = (state: TaskState): string => {
    if (square > 0)
      return tasks
        .map((each, at) =>
          each === state
            ? box(
                [x + 10 + (at % columns) * pitch, y + top + Math.floor(at / columns) * pitch],
                square,
                square,
              )
            : '',
        )
        .join('')
    if (state !== 'waiting' && state !== 'done') return ''
    return box([x + 10, y + top], (width - 20) * (state === 'done' ? done / tasks.length : 1), 8)
  }
  return [
    el('rect.box', { x, y, width, height, rx: 9 }),
    el('text.name', { x: x + 10, y: y + 20 }, `Stage ${stage.id}`),
    el(
      'text.count',
      { x: x + width - 10, y: y + 20 },
      stage.state === 'skipped' ? 'skipped' : `${whole(done)}/${whole(stage.tasks)}`,
    ),
    lines.map((line, at) => el('text.label', { x: x + 10, y: y + 37 + at * 15 }, line)),
    STATES.map(state => el('path.tasks', { class: state, d: shapeOf(state) })),
  ]
}

function describe({ id, label, parents }: Stage): string {
  return `Stage ${id}${parents.length === 0 ? '' : `, after ${listed(parents.map(String))}`}: ${label}.`
}
