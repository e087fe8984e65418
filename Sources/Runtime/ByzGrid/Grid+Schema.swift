import ByzSchema
import ByzTopology

extension Grid {
  package static var schema: JSONValue {
    let settings: JSONValue = ["type": ["object", "null"]]
    let axes: JSONValue = ["type": "object", "additionalProperties": ["type": ["array", "object"]]]
    return JSONValue.mapping(
      [
        "name": .anyText.described("Name of the sweep's directory. Default: the file's name."),
        "topology": .anyText.described("File of the topology, relative to the grid."),
        "set": settings.described(
          "Fields to set in all runs, such as `{training.steps: 100}`. In a grid, a value replaces its whole field."),
        "axes": axes.described(
          "What varies: a field, or several separated by commas, with a list of values; or a name with a mapping "
            + "from labels to the fields that each sets. Results are averaged over the axis `seed`."),
        "columns": .anyText.described("The axis across the table. Default: the first."),
        "worst_over": .anyText.described("An axis, such as the attack, of which the table shows the worst result."),
        "best_over": .anyText.described(
          "An axis, such as the learning rate, of which the table shows the best result, after `worst_over`."),
        "metric": .either(
          .choice(of: Metric.named.map(\.name)), ["type": "string", "pattern": "^metrics\\."]
        ).described(
          "The result that the table shows; `metrics.NAME` is a metric of your program. Default: the accuracy after "
            + "the last step, or the loss of a model without accuracy."),
      ], required: ["topology", "axes"]
    ).titled("A ByzSGD grid: a topology, and the values to try.")
  }
}
