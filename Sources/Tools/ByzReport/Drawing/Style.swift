/// CSS for pages and figures, in light and dark colours, for screen and paper.
enum Style {
  private static let colours: [(name: Markup, light: Markup, dark: Markup)] = [
    ("paper", "#fff", "#11161d"), ("ink", "#1c2430", "#e4e9f0"), ("faint", "#5b6675", "#a0abba"),
    ("rule", "#dde2e9", "#2b3440"), ("lane", "#f0f2f5", "#1b222c"), ("c0", "#0068a8", "#5db4ee"),
    ("c1", "#d98200", "#f0a73a"), ("c2", "#00805c", "#35c29a"), ("c3", "#9a4f86", "#d594c3"),
    ("c4", "#1c2430", "#e4e9f0"), ("c5", "#c84a00", "#ff8a4d"), ("c6", "#8c7a00", "#dfce52"),
    ("c7", "#6b7480", "#9aa5b3"),
  ]

  static let drawings: Markup = """
    :root{color-scheme:light dark;\(colours.map { "--\($0.name):\($0.light);" })}
    @media(prefers-color-scheme:dark){:root{\(colours.map { "--\($0.name):\($0.dark);" })}}
    svg{display:block;width:100%;height:auto}\(shapes)\(paint { "var(--\($0.name))" })
    """

  /// For an SVG file. It uses no variables, which PDF converters don't support.
  static let file: Markup = """
    \(shapes)\(paint(\.light))
    @media(prefers-color-scheme:dark){\(paint(\.dark))}
    """

  /// For an SVG file in a paper.
  static let print: Markup = "\(shapes)\(paint(\.light))"

  private static let shapes: Markup = """
    svg{font:11px system-ui,sans-serif}svg .small{font-size:10px}svg .title{font-size:14px;font-weight:600}
    svg .panels{font-family:Helvetica,Arial,sans-serif;font-size:11px}svg .heading{font-weight:bold}
    svg .rule,svg .axis,svg .line{fill:none}
    svg .line{stroke-width:1.6;stroke-linejoin:round;stroke-linecap:round}
    svg .line.c5{stroke-dasharray:1 3}svg .line.c6,svg .line.c7{stroke-dasharray:5 3}
    """

  private static func paint(_ value: ((name: Markup, light: Markup, dark: Markup)) -> Markup) -> Markup {
    let values = colours.map(value)
    let paper = values[0]
    let ink = values[1]
    let faint = values[2]
    let rule = values[3]
    let lane = values[4]
    return """
      svg .paper{fill:\(paper)}svg text{fill:\(faint)}svg .title{fill:\(ink)}svg .rule{stroke:\(rule)}\
      svg .axis{stroke:\(faint)}svg .lane{fill:\(lane)}svg .panels text{fill:\(ink)}\
      svg .halo{fill:\(ink);stroke:\(lane);stroke-width:3;paint-order:stroke}
      \(zip(colours, values).dropFirst(5).map { colour, value -> Markup in
        """
        svg .line.\(colour.name){stroke:\(value)}svg .area.\(colour.name){fill:\(value)}
        """
      })
      """
  }

  static let pages: Markup = """
    *{box-sizing:border-box}
    body{margin:0 auto;padding:1rem;max-width:75rem;background:var(--paper);color:var(--ink);\
    font:1rem/1.5 system-ui,sans-serif}
    h1{font-size:1.6rem;margin:.2rem 0}h2{font-size:1.05rem;margin:0 0 .4rem}
    p{max-width:50rem;overflow-wrap:anywhere;margin:.4rem 0}
    section>h2{margin-top:1.4rem}.name,th[scope=row]{white-space:nowrap}
    .figures.overview{align-items:start;margin-top:0}#states table{font-size:.9rem;width:100%}
    #states tbody th{white-space:normal;min-width:8.5em}#states thead{white-space:nowrap}#states strong{color:var(--c5)}
    #states i{display:inline-block;width:.7em;height:.7em;margin-right:.4em;print-color-adjust:exact}
    .probe{outline:none}.probe>path{fill:transparent}.probe>g{display:none;pointer-events:none}
    .probe:hover>g,svg:not(:hover) .probe:focus>g{display:inline}svg .probe text{fill:var(--ink)}
    #details{margin-top:1.4rem}#details summary{font-weight:bold}#private,#state{font-size:.85rem}
    .lead{font-size:1.2rem;margin-bottom:.8rem}
    #warnings p,#private p{border-left:.2rem solid var(--c1);padding-left:.7rem}
    .figures{display:grid;gap:1.2rem;grid-template-columns:repeat(auto-fill,minmax(min(100%,26rem),1fr));\
    margin:1.2rem 0}
    figure{margin:0;padding:.8rem;border:1px solid var(--rule);border-radius:.5rem;break-inside:avoid}
    figcaption{color:var(--faint);font-size:.85rem;margin-top:.4rem}
    #incidents table{margin:.6rem 0;font-size:.9rem}
    #timeline{overflow-x:auto}#timeline svg{min-width:44rem}
    .notes{color:var(--faint);font-size:.85rem}
    table{border-collapse:collapse;font-variant-numeric:tabular-nums}
    th,td{text-align:left;padding:.2rem .9rem .2rem 0;border-bottom:1px solid var(--rule);vertical-align:top}
    .shades td{background:color-mix(in srgb,var(--c5) var(--share,0%),transparent);padding-left:.5rem;\
    print-color-adjust:exact}.shades th{padding-left:.5rem}.shades .unranked{background:var(--lane)}\
    .shades td{white-space:nowrap}.figures:has(.panels){grid-template-columns:minmax(0,60rem)}
    .wide{overflow-x:auto}pre{overflow-x:auto;background:var(--lane);padding:.8rem;border-radius:.5rem;font-size:.85rem}
    summary{cursor:pointer}a{color:var(--c0)}:focus-visible{outline:2px solid var(--c0);outline-offset:2px}
    @media(max-width:30rem){body{padding:.6rem;line-height:1.35}h1{font-size:1.2rem}.lead{font-size:1rem}\
    figure{padding:.3rem}#states table,#states .notes{font-size:.8rem}#states th,#states td{padding-right:.4rem}}
    @media print{body{max-width:none;padding:0;font-size:10pt}.figures{grid-template-columns:1fr \
    1fr}.screen{display:none}}
    """
}
