struct Figure {
  /// The name in pages and on the command line, such as `accuracy`.
  let id: String
  var title: String
  /// Also describes the figure for users who cannot see it.
  let caption: String
  let drawing: SVGDrawing
  /// The data of the curves, for export.
  var lines: [Chart.Line] = []
  /// The numbers of the drawing, for a file beside it.
  var csv: String?
  /// Whether its file is for a paper: always on white, and without the title, which a caption replaces.
  var isForPrint = false
  /// Whether a page folds it away, since few readers need it.
  var isDetail = false

  var element: Markup {
    """
    <figure id="\(id)"><h2>\(title)</h2>\(drawing.element(titled: title))<figcaption>\(caption)</figcaption></figure>

    """
  }

  var file: String {
    let top = isForPrint ? 0.0 : 24
    let height = drawing.height + top
    let heading: Markup = isForPrint ? "" : "<text class=\"title\" x=\"10\" y=\"17\">\(title)</text>"
    let markup: Markup = """
      <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 \(drawing.width) \(height)" \
      width="\(drawing.width)" height="\(height)"><title>\(title)</title><desc>\(caption)</desc>\
      <style>\(isForPrint ? Style.print : Style.file)</style>\
      <path class="paper" d="M0 0h\(drawing.width)v\(height)H0z"/>\
      \(heading)<g transform="translate(0 \(top))">\(drawing.content)</g></svg>

      """
    return markup.text
  }
}

struct SVGDrawing {
  static let width = 480.0
  let height: Double
  var content: Markup
  var width = SVGDrawing.width
  /// What only a page shows, above the content.
  var overlay: Markup = ""

  func element(titled title: String) -> Markup {
    """
    <svg viewBox="0 0 \(width) \(height)" role="img" aria-label="\(title)" \
    xmlns="http://www.w3.org/2000/svg">\(content)\(overlay)</svg>
    """
  }
}

/// A colour. Colour-blind users can tell the colours apart.
enum Tint: Int, CaseIterable {
  case blue, orange, green, purple, ink, red, yellow, grey

  static func ofLine(_ index: Int) -> Tint { allCases[index % allCases.count] }

  var name: Markup { Markup(stringLiteral: "c\(rawValue)") }
}
