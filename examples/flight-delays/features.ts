import type { DataFrame } from 'shoal'

export interface Flight {
  date: Date
  /** In minutes, at the arrival. */
  delay: number
  distance: number
  origin: string
  destination: string
}

export interface Example extends Flight {
  /** The label: 1 or 0. */
  late: number
  hour: number
  weekday: number
  logDistance: number
  /** The share of late flights at the origin. */
  originRate: number
}

export function featuresOf({ hour, weekday, logDistance, originRate }: Example): number[] {
  return [hour, weekday, logDistance, originRate]
}

/** Splits the flights into rows to fit on, to choose settings on, and to judge the result on. */
export function splitExamples(
  flights: DataFrame<Flight>,
): Record<'training' | 'validation' | 'test', DataFrame<Example>> {
  const labelled = flights.withColumns(e => ({
    late: e.delay.gt(15).cast('INTEGER'),
    hour: e.date.hour(),
    weekday: e.date.dayOfWeek(),
    logDistance: e.distance.log().coalesce(0),
  }))
  const [training, validation, test] = labelled.randomSplit([3, 1, 1], 7)

  // The rates come from the training rows alone, or the other parts would leak their labels into a feature.
  const rates = training.groupBy('origin').agg(e => ({ originRate: e.late.avg() }))
  const withRates = (part: typeof labelled): DataFrame<Example> =>
    part.join(rates, 'origin', 'left').fillNulls({ originRate: 0.2 }).cache()
  return { training: withRates(training), validation: withRates(validation), test: withRates(test) }
}
