import { useLayoutEffect, useReducer, useRef } from 'preact/hooks'
import { linkTo } from '../data/address.ts'
import { queryOfGroup } from '../model/queries.ts'
import { plural, took, whole } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { headline, panel } from '../parts/frames.ts'
import type { ViewProps } from '../views/view-props.ts'
import { outcomeOf, resultPanel } from './result-panel.ts'
import { tableList } from './table-list.ts'
import { Workbench } from './workbench.ts'

const workbench = new Workbench()

/** The editor, the stored tables, and the result of the last query. */
export function SqlView({ address, jobs, nowMs }: ViewProps): Child {
  const { editor, query, download, running, tables } = workbench
  const [, redraw] = useReducer<number, void>(count => count + 1, 0)
  const frame = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => {
    workbench.onChange = redraw
    frame.current?.append(editor.element)
    workbench.open(address.query.get('q'))
    void workbench.loadTables()
    redraw()
  }, [])

  const job = query && queryOfGroup(jobs, (running ?? query).id, nowMs)
  const { done = 0, tasks = 0 } = job?.outline ?? {}
  const controls = el(
    'div.actions',
    el(
      'button.primary',
      { 'aria-disabled': running !== undefined, onClick: () => void workbench.run() },
      'Run',
    ),
    el('button', { 'aria-disabled': running === undefined, onClick: () => running?.cancel() }, 'Cancel'),
    el('span', { role: 'status' }, query && outcomeOf(query, download)),
    running !== undefined && [
      el('progress', { 'aria-label': 'Progress', ...(done > 0 && { value: done, max: tasks }) }),
      el(
        'span.quiet.num',
        tasks > 0 && `${whole(done)} of ${plural(tasks, 'task')} · `,
        took(running.elapsedMs),
      ),
    ],
    job !== undefined &&
      el('a', { href: linkTo('jobs', job.jobId) }, job.small ? 'Details' : 'Plan and tasks'),
    el('small.far.wide', el('kbd', 'Ctrl+Enter'), ' runs the selection, or everything'),
  )
  return [
    headline({ head: 'SQL', text: 'Query stored tables by name, and files by their path in quotes.' }),
    el(
      'div.workbench',
      el(
        'div.column',
        panel(
          {
            title: 'Query',
            explain:
              'The mesh splits a query into steps, and runs each as tasks on the peers that hold its data.',
          },
          el('div.editor', { ref: frame }),
          controls,
        ),
        query !== undefined &&
          resultPanel(workbench, query, ({ id }) => queryOfGroup(jobs, id, nowMs)?.reason),
      ),
      tableList(
        tables,
        (text, isColumn) => editor.insert(text, isColumn),
        () => void workbench.loadTables(),
      ),
    ),
  ]
}
