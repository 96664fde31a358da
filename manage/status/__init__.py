"""The state of the cluster for people: computed once, typed (`model`), rendered as text, XML, HTML or JSON.

It only reads. Times are numbers in the model; renderers make text of them.
"""
