import type { Columns, Inferred } from './inferred.ts'
import { propertyOf } from './runtime-members.ts'

/** The columns after a step that has only been typed. They are read from its arguments, so no callback runs. */

/** These keep all columns, although their results have another type. */
const SAME_COLUMNS = new Set(
  'collect dropNulls explode fillNulls filter first mapColumns pivot rdd take toDF'.split(' '),
)
/** The results that have the rows of the object that they are called on. */
const SAME_ROWS = /^(?:this$|DataFrame<Row>$|RDD<T>$|GroupedFrame<)/

export interface Step {
  method: string
  /** The type of its result, as the reference writes it. */
  result: string
  receiver: Inferred
  args: readonly Inferred[]
}

export function columnsAfter(step: Step): Columns {
  return async signal => {
    const { method, receiver, args } = step
    const names = namesIn(args)
    // Those of another DataFrame, or of the object that is given or that a callback returns.
    const given = async (): Promise<readonly string[] | undefined> => await args[0]?.columns?.(signal)
    const before = async (): Promise<readonly string[] | undefined> => await receiver.columns?.(signal)
    switch (method) {
      case 'select':
        return names.length > 0 ? names : await given()
      case 'map':
      case 'flatMap':
      case 'parallelize':
        return await given()
      case 'agg':
        // The names of a pivot's columns depend on its values and on the number of aggregates.
        return united([receiver.keys, receiver.type === 'PivotedFrame' ? [] : await given()])
      case 'count':
        return receiver.type === 'GroupedFrame' ? united([receiver.keys, ['count']]) : undefined
      case 'join':
      case 'crossJoin':
      case 'unionByName':
      case 'withColumns': {
        const keepsLeft = args[2]?.value === 'semi' || args[2]?.value === 'anti'
        return united([await before(), keepsLeft ? [] : await given()])
      }
      case 'drop':
        return (await before())?.filter(name => !names.includes(name))
      case 'rename':
        return (await before())?.map(name => {
          const renamed = propertyOf(args[0]?.value, name)
          return typeof renamed === 'string' ? renamed : name
        })
      case 'unpivot':
        return [...namesIn(args.slice(0, 1)), ...namesIn(args.slice(2))]
      default:
        return SAME_COLUMNS.has(method) || SAME_ROWS.test(step.result) ? await before() : undefined
    }
  }
}

/** The texts among arguments, and in those that are arrays. */
export function namesIn(args: readonly Inferred[]): string[] {
  return args.flatMap(({ value }) => value).filter(value => typeof value === 'string')
}

export function united(lists: readonly (readonly string[] | undefined)[]): string[] {
  return [...new Set(lists.flatMap(list => list ?? []))]
}
